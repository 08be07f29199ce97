"""Faults to plant in the product, which the test county's seeds must notice."""

from __future__ import annotations

from types import SimpleNamespace

import msgspec

from p2pmed.app.drives import exchange
from p2pmed.app.provisioning.kits import register
from p2pmed.app.provisioning.kits import service as kits_service
from p2pmed.functions import as_of
from p2pmed.identity.revocation import RevocationReason
from p2pmed.identity.sealing import public_key_id
from p2pmed.kinds.fields import DAY_MS
from p2pmed.ledger.state import VerdictStatus
from p2pmed.medical.patient.consent import service as consent_service
from p2pmed.medical.patient.consent.facility import Facility
from p2pmed.medical.record import grant_sources, key_authority
from p2pmed.medical.record.access import parties
from p2pmed.medical.record.keys import lost_keys
from p2pmed.medical.record.keys.keyring import EVERY_CATEGORY
from p2pmed.medical.supply.drugs import county_lookups, packs
from p2pmed.medical.supply.drugs.recall_calls import RecallCalls
from p2pmed.mesh import machine
from p2pmed.mesh.gap_answers import gap_answers
from p2pmed.mesh.membership import MEMBER_TABLE, member
from p2pmed.node import county_questions
from p2pmed.node.home import recovery_words, restore_gap
from p2pmed.node.writing.submissions import Submissions
from p2pmed.replica.county_sync import device_news
from p2pmed.replica.county_sync.device_news import DeviceNews
from p2pmed.replica.county_sync.questions.answer_server import Answering, CountyLookup
from p2pmed.replica.county_sync.questions.county_verdicts import CountyVerdicts
from p2pmed.replica.county_sync.questions.visitor_rights import VisitorRights
from p2pmed.replica.county_sync.sync_times import SyncTimes
from p2pmed.replica.membership import migration
from p2pmed.values import replace

PLANTED = {}
"""By name: the seed of CI that notices it, and the function that plants it."""


PLANTED_ON_LINES = {}
"""The same for the episode ``a_bad_line``."""


PLANTED_ON_LOSSES = {}
"""By name: the episode of ``county_losses.py`` that notices it, and the function that plants it."""


def planted(seed, among=PLANTED):
    return lambda plant: among.setdefault(plant.__name__, (seed, plant))[1]


def around(patch, owner, name, changed):
    """Replace a function by ``changed(original, *arguments)``."""
    original = getattr(owner, name)
    patch.setattr(owner, name, lambda *given, **named: changed(original, *given, **named))


# --- answers ------------------------------------------------------------------------------------


@planted(167)
def a_spent_pack_is_called_held(patch):
    def content(original, lookup):
        units, rows = county_lookups.PACK_TABLE, lookup._own.rows
        for key in [key for key in rows if key.startswith(units.prefix) and rows[key]]:
            row = units.read(rows[key])
            if row.state is county_lookups.PackState.DISPENSED:
                held = msgspec.structs.replace(row, state=county_lookups.PackState.HELD)
                rows[key] = county_questions.codec.encode(held)
        return original(lookup)

    around(patch, CountyLookup, "content", content)


@planted(167)
def a_village_replays_a_pack_itself(patch):
    for name in ("as_of", "reading"):
        around(
            patch,
            *(county_questions.CountyQuestions, name),
            lambda original, self, thing: original(
                self,
                replace(thing, kept_at=self._desk.scope.own_place)
                if thing and thing.topic == "pack"
                else thing,
            ),
        )


@planted(167)
def all_news_is_of_now(patch):
    patch.setattr(DeviceNews, "time_of", lambda news, device: news._clock.wall_ms())


@planted(332)
def a_suspension_is_ignored(patch):
    patch.setattr(machine, "refuse_unqualified", lambda kind, act, view: None)


@planted(285)
def answers_on_a_drive_are_never_taken(patch):
    async def take_answers(node, bundle):
        pass

    patch.setattr(exchange, "take_answers", take_answers)


@planted(167)
def news_is_dated_by_the_drives_arrival(patch):
    def note_stated(original, news, turn, device, time_ms):
        original(news, turn, device, news._clock.wall_ms())

    around(patch, DeviceNews, "note_stated", note_stated)


@planted(167)
def news_is_old_after_30_days(patch):
    patch.setattr(county_questions, "OLD_MS", 30 * DAY_MS)
    patch.setattr(as_of, "OLD_MS", 30 * DAY_MS)


@planted(332)
def the_countys_refusals_never_come_home(patch):
    patch.setattr(CountyVerdicts, "refusal", lambda verdicts, entry_id: None)


@planted(332)
def a_refused_handover_is_verified(patch):
    patch.setattr(county_lookups, "_refused_handover", lambda *given: b"")


@planted(167)
def a_packs_holder_is_left_out_of_the_date(patch):
    def look_up_pack(original, lookup, arguments):
        original(lookup, arguments)
        lookup.places.clear()

    around(patch, county_lookups, "look_up_pack", look_up_pack)


@planted(332)
def a_revocation_makes_old_news_fresh(patch):
    patch.setattr(DeviceNews, "gaps", lambda news, places, **_: iter(()))


@planted(332)
def one_laptop_speaks_for_another(patch):
    def time_of(original, news, device):
        place = MEMBER_TABLE.get(news._node.overlay.state(), device).place
        return max(original(news, each) for each in news.devices_at(place))

    around(patch, DeviceNews, "time_of", time_of)


@planted(332)
def a_colleagues_absence_is_not_named(patch):
    patch.setattr(DeviceNews, "absent_colleagues", lambda news: [])


@planted(285)
def a_validator_that_is_behind_answers(patch):
    patch.setattr(Answering, "can_answer", property(lambda answering: answering.is_county))


@planted(15, PLANTED_ON_LINES)
def any_hospitals_laptop_speaks_for_the_county(patch):
    patch.setattr(SyncTimes, "is_fresh", property(lambda times: bool(times._node.scope.counties())))


@planted(22, PLANTED_ON_LINES)
def a_connected_village_has_news_of_now(patch):
    patch.setattr(DeviceNews, "has_all_of", lambda news, device: True)


# --- rights -------------------------------------------------------------------------------------


@planted(358)
def nothing_ends_with_its_source(patch):
    for module in (grant_sources, consent_service):
        patch.setattr(module, "ending_with", lambda view, patient, origins: set())


@planted(358)
def a_grant_two_steps_from_its_source_outlives_it(patch):
    def ending_with(view, patient, origins):
        names = (name for name, _ in grant_sources.GRANT_TABLE.scan(view, patient))
        return {e for e in names if origins.intersection(grant_sources._sources(view, patient, e))}

    for module in (grant_sources, consent_service):
        patch.setattr(module, "ending_with", ending_with)


@planted(358)
def a_days_grant_never_runs_out(patch):
    def grant(original, service, *given, **named):
        return original(service, *given, **named | {"until_ms": 0})

    around(patch, consent_service.Consent, "grant", grant)


@planted(167)
def a_revoked_device_stays_among_a_places_recipients(patch):
    async def publish(original, facility, devices=None):
        rows = MEMBER_TABLE.scan(facility._node.state())
        every = {key: row.box_key for key, row in rows if row.place == facility.place}
        with patch.context() as inner:
            inner.setattr(facility, "_at_place", lambda: every)
            return await original(facility, every)

    around(patch, Facility, "publish", publish)


@planted(358)
def readings_name_nobody(patch):
    def attributed(original, submissions, draft):
        is_reading = type(draft.body).__name__ in ("AuditRead", "AuditSearch")
        return replace(draft, actor=b"") if is_reading else original(submissions, draft)

    around(patch, Submissions, "_attributed", attributed)


@planted(358)
def a_day_opens_restricted_categories(patch):
    patch.setattr(consent_service, "ORDINARY", frozenset(EVERY_CATEGORY))


@planted(332)
def a_revoked_device_keeps_its_grants(patch):
    patch.setattr(lost_keys, "all_revocations", lambda view: ())


@planted(167)
def a_visited_clinic_hears_of_no_revocation(patch):
    patch.setattr(VisitorRights, "is_open", lambda rights, kept: False)


# --- ledgers ------------------------------------------------------------------------------------


@planted(332)
def a_kit_always_founds(patch):
    around(patch, register, "make_kit", lambda original, *given: original(*given[:5]))


@planted(332)
def a_replacements_words_are_only_its_own(patch):
    patch.setattr(recovery_words, "BOXES_MAX", 2)


@planted(167)
def a_laptop_follows_only_one_merge(patch):
    patch.setattr(migration, "open_ledger", lambda lines, ledger: ledger)


@planted(358)
def what_is_decided_elsewhere_is_called_refused(patch):
    def of(code):
        return VerdictStatus.APPLIED if code == "applied" else VerdictStatus.REFUSED

    patch.setattr(VerdictStatus, "of", of)


# --- losses -------------------------------------------------------------------------------------


@planted("an_old_backup", PLANTED_ON_LOSSES)
def a_restore_leaves_no_gap(patch):
    patch.setattr(restore_gap, "stage_gap", lambda *given: None)


@planted("a_retirement", PLANTED_ON_LOSSES)
def a_retired_laptop_is_called_lost(patch):
    patch.setattr(DeviceNews, "_reports_loss", lambda news, revocation: True)


@planted("a_replacement", PLANTED_ON_LOSSES)
def a_stolen_laptop_is_revoked_as_superseded(patch):
    def revocation(original, key):
        draft = original(key)
        return replace(draft, body=replace(draft.body, reason=RevocationReason.SUPERSEDED))

    around(patch, kits_service, "_revocation", revocation)


@planted("a_replacement", PLANTED_ON_LOSSES)
def a_replacement_has_no_standing(patch):
    patch.setattr(
        key_authority, "is_or_succeeds", lambda view, who, box: box == public_key_id(who.box_key)
    )
    patch.setattr(key_authority, "acts_as_device", lambda view, device, other: device == other)


@planted("a_replacement", PLANTED_ON_LOSSES)
def a_replacement_is_another_facility(patch):
    patch.setattr(parties, "are_one_facility", lambda view, device, other, _: device == other)


@planted("a_grant_runs_out", PLANTED_ON_LOSSES)
def a_passed_on_grant_outlasts_its_source(patch):
    for module in (grant_sources, consent_service):
        patch.setattr(module, "within", lambda period, grants: period)


@planted("a_retirement", PLANTED_ON_LOSSES)
def a_handed_out_pack_stays_in_the_stock_list(patch):
    patch.setattr(
        packs,
        "PACK_STOCK_TABLE",
        SimpleNamespace(key=packs.PACK_STOCK_TABLE.key, delete=lambda *given: None),
    )


@planted("a_retirement", PLANTED_ON_LOSSES)
def the_recall_list_leaves_out_this_places_patients(patch):
    patch.setattr(RecallCalls, "_given", lambda calls, gtin, lot: [])


def an_answer_ends_no_gap(patch):
    patch.setattr(device_news, "gap_answers", lambda state, *_: gap_answers(state, bytes(32), b""))


def only_the_own_places_gaps_are_shown(patch):
    def own_gaps(original, news, *given, **named):
        me = member(news._node.overlay.state(), news._node.me)
        return (e for e in original(news, *given, **named) if me and e.period.place == me.place)

    around(patch, DeviceNews, "gaps", own_gaps)
