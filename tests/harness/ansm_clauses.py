"""The rules that follow from the ANSM's thesaurus for a pair, by the clause that covers it.

An entry with one level and no condition is read by its level. Of each other entry that names two
shipped substances, ``CLAUSES`` has a model's reading.
"""

import re

from p2pmed.medical.supply.medicines.name_spelling import lower_unaccented
from tests.harness.clinical_sources import ansm_pairs

LEVELS = {"CONTRE": "stop", "DECONSEILL": "ask", "": "note"}
PREDNISONE = {"prednisolone": 1, "prednisone": 1, "dexamethasone": 0.15, "betamethasone": 0.15}
PREDNISONE["budesonide"] = 0.3
"""Milligrams that act as one of prednisone, by mouth; from a model's memory."""
NOTE, ASK, STOP = ({"level": each} for each in ("note", "ask", "stop"))


def steroid_and_vaccine(pair):
    """Over 10 mg of prednisone for over two weeks, or a bolus, taken here as over 100 mg.

    For a child also over 2 mg/kg, and a bolus is taken as over 10 mg/kg. And for three months
    after. Of less, the entry says nothing.
    """
    [steroid] = PREDNISONE.keys() & pair
    of, mg = {"of": steroid, "route": "oral" * (steroid == "budesonide")}, PREDNISONE[steroid]
    of |= {"days_after": 92}
    long = of | STOP | {"day_over": 10 * mg, "day_over_per_kg": 2 * mg, "days_over": 14}
    return [long, of | STOP | {"day_over": 100 * mg, "day_over_per_kg": 10 * mg}]


def long_steroid(pair):
    """In prolonged use, taken here as over two weeks. Of less, the entry says nothing."""
    return [ASK | {"of": next(iter(PREDNISONE.keys() & pair)), "days_over": 14}]


def aspirin_and_steroid(pair):
    if "budesonide" in pair:  # a rule has one route and one threshold, both of `of`
        return [NOTE | {"of": "budesonide", "route": "oral"}]
    return [ASK | MUCH_ASPIRIN, NOTE | PAIN_ASPIRIN]


def torsades(pair):
    """Erythromycin counts only into a vein."""
    of = {"of": "erythromycin", "route": "iv"} if "erythromycin" in pair else {}
    return [of | (STOP if "domperidone" in pair else ASK)]


def adsorbent(pair):
    of = {"of": next(each for each in pair if each != "diosmectite"), "route": "oral"}
    return [of | (ASK if "dolutegravir" in pair else NOTE)]


def sparing_diuretic(pair):
    """A precaution with a low potassium, or for up to 50 mg of spironolactone in heart failure."""
    of = ASK | {"of": "spironolactone"}
    much = of | {"day_over": 50, "unless_has": LOW_POTASSIUM}
    return [of | {"unless_has": f"{HEART_FAILURE}; {LOW_POTASSIUM}"}, much, NOTE]


def in_heart_failure(pair):
    return [ASK | {"of": pair[0], "ever_had": HEART_FAILURE}]


HEART_FAILURE, LOW_POTASSIUM = "I50; I11.0; I13.0; I13.2", "E87.6"
ACUTE_CORONARY, RESISTANT = "I20.0; I21; I22; I23; I24", "U84.2; Z16.33"
MUCH_ASPIRIN = {"of": "aspirin", "day_over": 2999, "once_over": 999}
PAIN_ASPIRIN = {"of": "aspirin", "day_over": 375}
ULCER = {"of": "aspirin", "ever_had": "K25; K26; K27; K28; Z87.11"}
MUCH_METHOTREXATE = {"of": "methotrexate", "day_over": 20}
CLAUSES = {
    "acetylsalicylique.*anticoagulants": [
        *(STOP | MUCH_ASPIRIN, STOP | PAIN_ASPIRIN | ULCER),
        *(ASK | PAIN_ASPIRIN, ASK | ULCER, NOTE),
    ],
    "acetylsalicylique.*anti inflammatoires": [ASK | PAIN_ASPIRIN, NOTE],
    "acetylsalicylique.*glucocorticoides": aspirin_and_steroid,
    "acetylsalicylique.*methotrexate": [ASK | MUCH_METHOTREXATE, NOTE],
    "(anti inflammatoires|pompe a protons).*methotrexate": [ASK | MUCH_METHOTREXATE, NOTE],
    "acetylsalicylique.*clopidogrel": [ASK | {"of": "aspirin", "unless_has": ACUTE_CORONARY}, NOTE],
    r"\+ potassium$": [ASK | {"of": "potassium-chloride", "unless_has": LOW_POTASSIUM}],
    "epargneurs de potassium": sparing_diuretic,
    "dans l insuffisance cardiaque": in_heart_failure,
    "dolutegravir.*inducteurs": [ASK | {"of": "dolutegravir", "ever_had": RESISTANT}, NOTE],
    # The graver clause is about a substance that does not ship.
    "canaux calciques|autres medicaments sedatifs|cyp3a4.*quinine": [NOTE],
    "^calcium . digoxine": [NOTE],
    "angio": [ASK],
    "colchicine.*cyp3a4": [STOP],
    "torsades": torsades,
    "absorption reduite": adsorbent,
    "glucocorticoides.*vaccins": steroid_and_vaccine,
    "cytotoxiques.*vaccins": [STOP | {"of": "methotrexate", "days_after": 183}],
    "corticoides metabolises": long_steroid,
    "cyclines.*vitamine a": [STOP | {"of": "vitamin-a", "unit": "IU", "day_over": 9999}],
    "voie im et iv": [ASK | {"of": "epinephrine", "route": "injected"}],
}
"""By the words of an entry's two names, in alphabetical order: its rules, the gravest first."""


def rules_of(pair, entry):
    """The cells of the rules that one entry gives a pair."""
    names = " + ".join(sorted(lower_unaccented(entry[side]) for side in ("main_drug", "plus_drug")))
    clause = next((e for words, e in CLAUSES.items() if re.search(words, names)), None)
    if clause is None:
        [only] = entry["severity_levels"]  # an entry with several levels needs a reading
        clause = [{"level": next(v for k, v in LEVELS.items() if k in only["level"].upper())}]
    place = f"{entry['main_drug']} + {entry['plus_drug']}".lower()[:160]
    return [each | {"place": place} for each in (clause(pair) if callable(clause) else clause)]


PRECAUTIONS = {
    "a distance": "Take them more than two hours apart.",
    "doses plus faibles|20 mg j de simvastatine": "Keep the dose of the statin low.",
    "de l inr": "Check the INR more often.",
    "^hydrater le malade": "The patient must drink enough. Check the kidneys.",
    "methode contraceptive": "Use another contraceptive too.",
    "^decaler": "Give them at least a week apart.",
    "autosurveillance glycemique et adapter": "Check the blood sugar more often.",
    "kaliemie|hypertension arterielle|insuffisance renale moderee": "",
    "adapa?t|reduction eventuelle|digoxinemie|theophyllinemie": (
        "Watch the effect: a dose may have to change."
    ),
}
"""By the words of a precaution, its advice. One that only asks to observe the patient has none."""


def precautions(substances):
    """By pair, the note of the first precaution that a prescriber can act on."""
    found = {}
    for pair, entries in ansm_pairs(substances, "CAUTION D").items():
        for entry in entries:
            text = lower_unaccented(" ".join(each["info"] for each in entry["severity_levels"]))
            advice = next((e for words, e in PRECAUTIONS.items() if re.search(words, text)), "")
            place = f"{entry['main_drug']} + {entry['plus_drug']}".lower()[:160]
            if advice:
                whole = lower_unaccented(entry["description"])
                cells = NOTE | _condition(pair, whole) | {"place": place, "advice": advice}
                found.setdefault(pair, [cells])
    return found


def _condition(pair, text):
    if "budesonide" in pair:  # not from an inhaler
        return {"of": "budesonide", "route": "oral"}
    if pair == ("paracetamol", "warfarin"):  # 4 g a day for at least 4 days
        return {"of": "paracetamol", "day_over": 3999, "days_over": 3}
    if "lidocaine utilisee par voie iv" in text:
        return {"of": "lidocaine", "route": "iv"}
    if "fluconazole 200 mg par jour" in text:
        return {"of": "fluconazole", "day_over": 199}
    if "absorption digestive" in text:
        return {"of": next((e for e in pair if e not in ("iron", "zinc")), "zinc"), "route": "oral"}
    if "aspirin" in pair and "hydrater" in text:
        return PAIN_ASPIRIN
    return {"of": "simvastatin", "day_over": 20} if "20 mg j de simva" in text else {}


KEPT_IN_MIND = {
    ("clopidogrel", "warfarin"),
    ("sertraline", "warfarin"),
    ("sertraline", "tramadol"),
    ("pethidine", "sertraline"),
}
"""The pairs of the lowest level that ship although their entry has no graver clause."""
CLASSES = {
    ("nsaid-antirheumatic", "warfarin"): "ibuprofen",
    ("macrolide", "warfarin"): "azithromycin",
    ("quinolone", "warfarin"): "ciprofloxacin",
    ("nsaid", "methotrexate"): "ibuprofen",
    ("sulfonamide", "methotrexate"): "sulfadoxine-pyrimethamine",
    ("nitroimidazole", "ethanol"): "metronidazole",
    **{("ace-inhibitor", f"{e}sartan"): "enalapril" for e in ("lo", "irbe", "telmi", "val")},
}
"""An entry about a class also covers a county's own substances: by class and partner, a member."""


def derived(substances):
    """By pair, its rules without those that a graver one without conditions makes needless."""
    found, rank = precautions(substances), [*LEVELS.values()].index
    for pair, entries in ansm_pairs(substances).items():
        rules = {}
        for rule in (rule for entry in entries for rule in rules_of(pair, entry)):
            rules.setdefault(terms(rule), rule)
        always = min((rank(e[0]) for e in rules if not any(e[1:])), default=len(LEVELS))
        kept = [
            e for e in rules if rank(e[0]) < always or (rank(e[0]) == always and not any(e[1:]))
        ]
        found[pair] = [rules[each] for each in sorted(kept, key=lambda e: rank(e[0]))]
    for pair, entries in ansm_pairs(substances, "EN COMPTE").items():
        if pair in KEPT_IN_MIND:
            found[pair] = rules_of(pair, entries[0])
    for (group, other), member in CLASSES.items():
        if other in substances:
            found[tuple(sorted((group, other)))] = found[tuple(sorted((member, other)))]
    return found


def terms(cells):
    """What a rule says: its level, and its conditions with the substance that they are about."""
    words = [cells.get(name) or "" for name in ("route", "ever_had", "unless_has")]
    names = "day_over", "days_over", "once_over", "days_after", "day_over_per_kg"
    numbers = [round(float(cells.get(each) or 0), 3) for each in names]
    return (cells["level"], cells["of"] if any((*words, *numbers)) else "", *words, *numbers)
