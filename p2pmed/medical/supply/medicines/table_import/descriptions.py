"""Take apart how another program's table describes a medicine. Pure.

``盐酸二甲双胍片 0.5g*48片`` and ``METFORMINE ARROW 500 mg, comprimé, B/30`` have one substance, one
strength and one form, and packs of 48 and 30. What is read here is only ever proposed to a person.

Rule: a word that is not understood may be a maker's or a brand's name. If it looks like a chemical,
or stands in a combination, the line is of no known substance. The word lists are model-made.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Final, TypeAlias

from p2pmed.medical.supply.medicines import starter
from p2pmed.medical.supply.medicines.dosing.quantities import generic
from p2pmed.medical.supply.medicines.name_spelling import HAN, lower_unaccented
from p2pmed.medical.supply.medicines.names import shipped_substances
from p2pmed.medical.supply.medicines.tables import Substance
from p2pmed.values import Value

NameVariants: TypeAlias = Mapping[str, str]
"""The code of a substance by each of its names, as ``lower_unaccented`` spells them."""

TEXT_CHARS_MAX: Final = 300
_PHRASE_WORDS_MAX: Final = 4
_N: Final = r"\d{1,9}(?:\.\d{1,6})?"
_ALONE: Final = r"(?<![a-z\d.])"
_END: Final = r"(?![a-z])"
_RESPELLED: Final = tuple(
    (re.compile(pattern), normalised)
    for pattern, normalised in (
        (r"(?<=[a-z]{3})(?=\d)|(?<=[\u3400-\u9fff])(?=i{1,3}\b)", " "),
        (r"\A[a-z]{2}(?=[\u3400-\u9fff])", ""),  # a hospital's own mark, such as BG
        (r"(?<![\d.,])([1-9]\d{0,2})(?:[ ,](\d{3}))?[ ,]000(?!\d)", r"\g<1>\g<2>000"),
        (r"(?<![\d.,])([1-9]\d{1,2})\.000(?= ?(?:iu|ui)\b)", r"\g<1>000"),
        (r"(?<=\d),(?=\d)|(?<=\b0), (?=\d)", "."),
        (r"\b(fl|flacon|amp|tube|pot) ?/ ?(?=[\d.]+ ?(?:ml|g)\b)", r"\1 "),  # its size, no "per"
        (r"\bdry syr\w*|\b(?:powder for|poudre pour) (?:syrup|sirop)", "suspension"),
        (r"(?:重组|生物合成|人)+(?=胰岛素)", ""),
        (r"(?<=灵|林|霖) ?(30r|70/30|[nr])(?![a-z])", r" \1 "),  # an insulin's brand and kind
        (rf"(?<=\d) ?(?:μg|ug|mcg|micro ?gram\w*|微克){_END}", "mcg"),
        (rf"(?<=\d) ?(?:mg|milligram\w*|毫克){_END}", "mg"),
        (rf"(?<=\d) ?(?:g|gm|gr|gram(?:me)?s?|克){_END}", "g"),
        (rf"毫升|millilit\w*|(?<=\d) ?(?:mls?|cc){_END}", "ml"),
        (rf"(?<=\d) ?(?:l|lit(?:re|er)s?){_END}", "l"),
        (rf"(?<=[\d万]) ?(?:iu|ui|u\.i\.?|i\.u\.?|u|units?|unites?|国际单位|单位){_END}", "iu"),
        (r"(?<=\d)(ml|mg)(?=\d)", r"\1 "),
        (r"\((?:\w{3}/)+\w{3}\)", " "),  # the substances again: (TDF/3TC/DTG)
        (r" ?(?:pour cent|percent|%)", "%"),
        (rf"{_ALONE}({_N}g) ?: ?({_N}ml)", r"\2:\1"),
        (r"(?<![a-z])x ?(?=\d)|(?:(?<=[gls])|(?<=tab)|(?<=cap))x ?(?=\d)|×", "*"),
        (rf" (?:per|pour|par|in|dans) (?=(?:{_N})?ml{_END})", "/"),
    )
)
_MILLIONS: Final = re.compile(
    rf"{_ALONE}({_N}) ?(?:m|mega|millions?) ?(?:iu|ui|u|units?|unites?){_END}"
)
_LENGTH: Final = r"(?:[cm]m|m(?!/r)|inch(?:es)?|yds?|yards?|[厘毫]?米|公分|[㎝㎜])(?![a-wyz])"
DIMENSIONS: Final = re.compile(
    rf"(?:[*×＊] ?)?(?<![\d.])((?:{_N} ?(?:{_LENGTH})? ?[*×＊x] ?){{0,2}}{_N} ?{_LENGTH})"
    r"(x(?= ?\d))?",
    re.IGNORECASE,
)
"""A size such as ``6.5cm*10cm`` or ``0.7*25mm``, whose numbers count nothing."""
_TABLET_OR_CAPSULE: Final = re.compile(
    r"\b(?:tab\w*(?: ?[-/] ?| or )cap|cap\w*(?: ?[-/] ?| or )tab)\w*"
)
_NOT_OF_TABLETS: Final = re.compile(r"\b(?:flacons?|fl|poches?|bags?|tubes?)\b")
_SPOON_ML: Final = 5
_BOTTLE_ML_MIN: Final = 30
_PERCENT: Final = re.compile(rf"({_N})%")
_BASE: Final = re.compile(rf"({_N})(ml|g) ?:")
"""Chinese labels put the volume or weight first: ``2ml:80mg``."""
_PER: Final = re.compile(rf"/ ?({_N})?ml{_END}|(?<=g) ?/ ?g{_END}")
_AMOUNT: Final = re.compile(rf"{_ALONE}({_N}(?: ?[/+] ?{_N})*) ?(mcg|mg|g|万?iu){_END}")
_VOLUME: Final = re.compile(rf"{_ALONE}({_N})(ml|l){_END}")
_SCALES: Final = {"mcg": 1, "mg": 1_000, "g": 1_000_000, "iu": 1, "万iu": 10_000}
_THINGS: Final = (
    r"[片粒支袋包丸贴枚瓶板盒揿喷吸个只]|(?:tab(?:let)?s?|cap(?:sule)?s?|amp(?:oule|ule)?s?|vials?"
    r"|sachets?|strips?|blisters?|comprimes?|cps?|gelules?|flacons?|bottles?|tubes?|plaquettes?"
    rf"|suppo\w*|doses?|puffs?|pcs|['’]?s){_END}"
)
_COUNT: Final = re.compile(
    r"(?:\* ?|\b(?:b|bte?|pk)/ ?|\b(?:box|pack|bottle|tin|jar|carton|boite|flacon|strip|blister"
    rf"|plaquette)s? (?:of|de) )([1-9]\d{{0,4}})(?![\d.]) ?({_THINGS})?"
    rf"|{_ALONE}([1-9]\d{{0,4}}) ?({_THINGS})"
    r"|(?<![a-z\d./])([1-9]\d{0,3})(?= ?\* ?\d)"
)
_FORMS: Final = {
    "injection": r"注射[液用剂]|粉针剂?|针剂|笔芯|大输液|\b(?:inj\w*|inyect\w*|infusion|perfusion"
    r"|amp(?:oule|ule)?s?|vials?|i\.?[vm]|parenteral\w*)\b",
    "inhaler": r"(?:吸入)?气雾剂|\b(?:inhal(?:er|ateur|ador)?|aerosol|mdi|pressuris\w*)\b",
    "spray": r"喷雾剂|喷剂|\b(?:spray|pulverisation)\b",
    "drops": r"滴[眼耳鼻]液|滴剂|眼药水|\b(?:drops?|gouttes?|gttes?|gotas|coll(?:yre)?)\b",
    "suppository": r"栓剂?(?!\w)|\b(?:supps?|suppo\w*|pessar\w*|ov|ovules?)\b",
    "enema": r"灌肠剂|\b(?:enema|lavement)\b",
    "patch": r"贴[剂膏片]?(?!\w)|\b(?:patch(?:es)?|plasters?|emplatre|transderm\w*)\b",
    "cream": r"乳膏剂?|霜|\b(?:cream|creme|crema)s?\b",
    "ointment": r"[软眼]膏剂?|\b(?:oint\w*|pommade|pomada)\b",
    "gel": r"凝胶剂?|乳胶剂|\bgel\b",
    "lotion": r"[洗搽]剂|\b(?:lotion|emulsion|shampoo\w*|paste|mouthwash|bain de bouche)\b",
    "capsule": r"胶囊剂?|胶丸|\b(?:caps?|capsul\w*|gelules?)\b",
    "tablet": r"片剂?|\b(?:tabs?|tabl\w*|caplets?|comprim(?:e|ido)s?|cpr?s?|comp|ces)\b",
    "sachet": r"颗粒剂?|冲剂|干混悬剂|散剂?(?!\w)|\b(?:sachets?|sach|sch|sobres?|granules?)\b",
    "suspension": r"(?:口服)?混悬[液剂]|\b(?:susp\w*|oral liquid)\b",
    "syrup": r"糖浆剂?|\b(?:syrup|syr|sirop|jarabe|elixir)\b",
    "liquid": r"口服溶?液|溶液剂?|合剂|\b(?:liquid|mixture|solution|sol|tincture)\b",
    "pill": r"[滴蜜水]?丸剂?|\bpills?\b",
}
"""Of several that a text has, the first holds."""
_KINDS: Final = {
    "slow": r"[缓控]释|\b(?:(?:slow|modified|controlled|extended|prolonged|sustained)[- ]release"
    r"|liberation (?:prolongee|modifiee)|retard|sr|mr|er|xr|xl|cr|lp|l\.p|m/r)\b",
    "controlled": "控释",
    "enteric": r"肠溶|\b(?:enteric(?:[- ]coated)?|gastro[- ]?resist\w*|delayed[- ]release|ec)\b",
    "dispersible": r"分散|\b(?:disp(?!os)|dt\b|soluble (?=tab))",
    "melting": r"口崩|口腔崩解|含(?=片)|\b(?:orodispersibles?|odt|lozenges?|a sucer|lyoc)\b",
    "chewable": r"咀嚼|\b(?:chew\w*|a croquer)\b",
    "effervescent": r"泡腾|\befferv\w*",
    "soft": "软(?=胶囊)",
    "dry": "干混悬",
    "dripping": "滴(?=丸)",
    "vaginal": r"阴道|\bvagin\w*",
    "rectal": r"直肠|\brectal\w*",
    "eye": r"(?<=滴)眼|眼(?=[膏用药])|\b(?:eye|opht\w*|oftalm\w*|collyre|intravitr\w*)\b",
    "ear": r"(?<=滴)耳|\b(?:ear|otic|auriculaire)\b",
    "nose": r"(?<=滴)鼻|鼻(?=[喷用])|\b(?:nose|nasale?)\b",
    "mouth": r"口腔(?!崩)|\b(?:buccale?|oromucosal|oral (?=gel))",
    "nebuliser": r"雾化|吸入用|\bnebul\w*",
    "outward": r"外用|\b(?:irrigation|lavage)\b|冲洗",
}
"""What makes two products of one form differ."""
_OF_INSULIN: Final = {
    "soluble": r"soluble|regular|rapid|短效|常规|\br\b",
    "isophane": r"isophane|\bn(?:ph)?\b|interm|中效|精蛋白",
    "biphasic": r"biphasi|mix|预混|混合|\b(?:30r|70/30|30/70)\b",
    "half and half": r"\b(?:50r|50/50)\b",
}
_NOT_THE_NAME: Final = re.compile(
    "|".join((*_FORMS.values(), *_KINDS.values(), "薄膜衣|糖衣|无糖型?|口服(?!补液)|眼用"))
)
_SALTS: Final = frozenset(
    """hydrochloride hcl chlorhydrate dihydrochloride sodium sodique na potassium potassique calcium
    calcique magnesium sulfate sulphate maleate besylate besilate mesylate fumarate succinate
    tartrate phosphate acetate citrate bromide bromure trihydrate trihydratee monohydrate hyclate
    anhydrous anhydre axetil valerate nitrate gluconate digluconate dipropionate disoproxil
    base""".split()  # noqa: SIM905
)
_FILLERS: Final = frozenset(
    """a as bp usp ip de d du en of for pour and et with avec in oral orale buvable powder poudre
    pwd solvant solvent film coated pellicule pellicules enrobe enrobes secable secables
    quadrisecable scored sugar free sans sucre hard molle soft topical cutanee application dose
    doses metered inhalation diluer usage box boite bottle flacon poche bag tube pack strip blister
    adult adulte adultes enfant enfants nourrisson nourrissons paediatric pediatric pediatrique
    intravenous intraveineuse intramuscular intramusculaire w v salt salts pdr f
    conseil fl pdre pr buv unite unit water eau human humaine neutral neutre vrac set""".split()  # noqa: SIM905
)
_CHINESE_SALT: Final = re.compile(
    r"\A(?:盐酸|硫酸氢?|马来酸|苯磺酸|甲磺酸|酒石酸|琥珀酸|富马酸|醋酸|磷酸|枸橼酸|氢溴酸|硝酸|乳酸|消旋)?"
    r"(.{2,}?)(?:磷酸钠|[钠钾钙镁酯])?\Z"
)
_CHEMICAL: Final = re.compile(
    r"[a-z]{3}(?:ate|ide|ine?|ol|ole|ium|one|[iy]l|ic|ique|ase|ose|oxy|tan|ene|am|im|ime|vir)\Z"
    r"|\A(?:co|plus|compound|compose|extra|cold|flu|rhume|levo|dex|des|es|iso|acide?|hct|vitamine?"
    r"|dextran|liposomal|depot|duo)\Z|复方|复合"
)
_COMBINED: Final = re.compile(
    r"(?:(?<=[^\W\d])|(?<=\))) ?[+&/] ?(?=[^\W\d])|\b(?:and|et|with|avec)\b"
)
_BRAND_INSIDE: Final = re.compile(r"(?<=[\u3400-\u9fff])(?:\([^()]*\))+(?=[\u3400-\u9fff])")
"""利奈唑胺(天礼)葡萄糖 is one name, and no glucose."""
_SAME_SOUND: Final = re.compile(r"ph|y|que\b|e\b| de |[ \-]|(?<=t)h")
_SOUNDED: Final = {"ph": "f", "y": "i", "que": "c"}
_SOUND_CHARS_MIN: Final = 8
"""Short names of different substances may well sound alike."""
_FURTHER_NAMES: Final = {
    "clavulanic-acid": ("clavulanic acid", "clavulanate", "ac clavulanic"),
    "sodium-chloride": ("nacl",),
    "trimethoprim": ("trimethoprim",),
    "pyrimethamine": ("pyrimethamine",),
    "ringer-lactate": ("hartmann s", "hartmann", "hartmanns", "compound sodium lactate"),
    "insulin": ("精蛋白胰岛素",),
}
_PARTS: Final = {
    "co-amoxiclav": {"amoxicillin", "clavulanic-acid"},
    "co-trimoxazole": {"trimethoprim"},
    "sulfadoxine-pyrimethamine": {"pyrimethamine"},
}
"""Of a combination that has one code, the parts that may be named beside it, or in its place."""


class Measure(Value):
    """How much of a substance a text names, in micrograms or in international units."""

    whole: tuple[Fraction, ...] = ()
    """In one tablet or ampoule; several for a combination."""
    per_ml: Fraction | None = None
    """Or in one gram of a cream."""


class Described(Value, kw_only=True):
    """What a text says of a medicine."""

    substances: frozenset[str]
    """Empty unless they are all that it holds."""
    keys: frozenset[str]
    """Two texts of one medicine share one: its substances, or else its name without salt."""
    form: str
    kinds: frozenset[str]
    mass: Measure
    iu: Measure
    ml: Fraction | None
    """The volume of one ampoule, bag or bottle."""
    counts: tuple[tuple[int, str], ...]
    """The numbers of its pack, each with its word: 12 片, 2 板."""
    holder: str = ""
    """What it says that all of these are in: the 包 of ``50袋/包``."""
    is_form_in_doubt: bool = False
    """It says no form, and has a word that was not understood, which may be one."""
    is_in_a_container: bool = False
    """It names a vial, bag or tube, and no number of things in it."""

    @property
    def has_strength(self) -> bool:
        """Whether it says how much of its substances it holds."""
        return (self.mass, self.iu) != (Measure(), Measure())


def spellings_in(tables: Mapping[str, Substance]) -> NameVariants:
    """Index the names of substances.

    The tables give flucloxacillin the warnings of cloxacillin, as one of its names. Here it is
    another substance.
    """
    own = (each for each in tables.values() if each.code not in starter.antigens())
    found = {lower_unaccented(name): each.code for each in own for name in (each.code, *each.names)}
    for row in (each for each in shipped_substances().rows.values() if each.id not in tables):
        found |= {
            lower_unaccented(name): row.id for name in (row.id, *map(row.name, starter.LANGUAGES))
        }
    found |= {name: code for code, names in _FURTHER_NAMES.items() for name in names}
    return _by_sound(found) | found


def _by_sound(spellings: NameVariants) -> dict[str, str]:
    """A sound that two substances share names neither."""
    sounds = dict[str, str]()
    for name, code in spellings.items():
        sound = _sound(name)
        sounds[sound] = code if sounds.get(sound, code) == code else ""
    return {e: code for e, code in sounds.items() if code and len(e) > _SOUND_CHARS_MIN}


def _sound(name: str) -> str:
    """One key for gentamicin, gentamycin and gentamicine. No plain name starts as it does."""
    return "~" + _SAME_SOUND.sub(lambda found: _SOUNDED.get(found[0], ""), name)


def _code_of(phrase: str, spellings: NameVariants) -> str:
    """Lists that are sorted by name put the main word first: "Penicillin, benzyl"."""
    first, _, last = phrase.rpartition(" ")
    keys = (phrase, _sound(phrase), *([_sound(f"{last} {first}")] if first else ()))
    return next(filter(None, map(spellings.get, keys)), "")


def describe(text: str, spellings: NameVariants) -> Described:
    """Read a medicine's name together with what other cells say of its strength, form and pack."""
    text, is_either = _TABLET_OR_CAPSULE.subn(" ", _respelled(generic(text[:TEXT_CHARS_MAX])))
    rest, mass, iu, ml = _measures(text)
    counts = tuple(_counts_in(rest))
    form = _form_of(text, rest, counts, mass)
    name = _NOT_THE_NAME.sub(" ", re.sub(r"/ ?[盒瓶袋支片粒板包]", " ", _COUNT.sub(" ", rest)))
    substances, keys, has_unread_words = _identity(_BRAND_INSIDE.sub("", name), spellings)
    form = form or "injection" * ("insulin" in substances)
    if substances == {"gentamicin"} and mass == Measure():  # Chinese labels: a unit is 1 mcg
        mass, iu = iu, Measure()
    return Described(
        substances=substances,
        keys=keys,
        form=form,
        kinds=_kinds_in(text, substances),
        mass=_in_a_spoon(text, mass) if form in ("suspension", "syrup") else mass,
        iu=iu,
        ml=ml,
        counts=counts,
        holder=_holder_in(rest),
        is_in_a_container=bool(_NOT_OF_TABLETS.search(text)) and not counts,
        is_form_in_doubt=has_unread_words and not (form or is_either),
    )


def names_only(text: str, substances: Sequence[Substance]) -> bool:
    """Whether a text names one substance, and else only its salt, form and one strength."""
    if len(substances) != 1 or text[TEXT_CHARS_MAX:]:
        return False
    [one], (rest, mass, _, _) = substances, _measures(_respelled(text))
    name = re.sub(r"\(i{1,3}\)", " ", _NOT_THE_NAME.sub(" ", rest))  # China numbers its formulas
    spellings = dict.fromkeys(map(lower_unaccented, (one.code, *one.names)), one.code)
    found, _, has_unread_words = _identity(name, spellings)
    return bool(found) and not (has_unread_words or mass.whole[1:])


def _form_of(text: str, rest: str, counts: Sequence[tuple[int, str]], mass: Measure) -> str:
    """By the words of the name, or else by what the pack counts."""
    form = _form_in(_COUNT.sub(" ", rest)) or _form_in(" ".join(word for _, word in counts))
    if form == "sachet" and _PER.search(text) and mass.per_ml and not re.search("sachet|袋", text):
        form = "suspension"  # granules of 125 mg/5 ml are made up in their bottle
    if not form and re.search(r"[液水露浆]\b", rest) and "支" in dict(counts).values():
        form = "liquid"  # in a box of vials it is a medicine; a disinfectant comes in bottles
    return form


def _in_a_spoon(text: str, mass: Measure) -> Measure:
    """Outside China, "250 mg suspension, 60 ml" has 250 mg in 5 ml, and not in the bottle."""
    is_said = _PER.search(text) or _BASE.search(text) or HAN.search(text)
    if is_said or not mass.whole or (_volume(text, None) or 0) < _BOTTLE_ML_MIN:
        return mass
    return Measure(per_ml=sum(mass.whole, Fraction()) / _SPOON_ML)


def _respelled(text: str) -> str:
    letters = unicodedata.normalize("NFKD", text).casefold()
    text = " ".join("".join(e for e in letters if unicodedata.category(e)[0] != "M").split())
    for pattern, normalised in _RESPELLED:
        text = pattern.sub(normalised, text)
    text = _MILLIONS.sub(lambda found: f"{int(Fraction(found[1]) * 10**6)}iu", text)
    return DIMENSIONS.sub(_as_one_word, text)


def _as_one_word(size: re.Match[str]) -> str:
    return f" {size[1].replace(' ', '').replace('*', 'x')} {'*' if size[2] else ''}"


def _measures(text: str) -> tuple[str, Measure, Measure, Fraction | None]:
    """The text without its strength and volume; its mass, its units, and its millilitres."""
    base, per, percent = _BASE.search(text), _PER.search(text), {*_PERCENT.findall(text)}
    text = _PERCENT.sub(" ", _PER.sub(" ", _BASE.sub(" ", text)))
    amounts, text = _AMOUNT.findall(text), _AMOUNT.sub(" ", text)
    in_ml = Fraction(per[1] or 1) if per else None
    ml = _volume(text, base) or (in_ml if per and per[1] else None)
    in_ml = in_ml or (Fraction(base[1]) if base else ml)
    # The amount is that of one millilitre, and not of the whole ampoule.
    times = (ml or 0) / in_ml if per and in_ml else Fraction(1)
    mass, iu = (_measure(amounts, end, in_ml, times) for end in ("g", "iu"))
    if percent:  # a weight beside it is that of the tube
        mass = Measure(per_ml=sum(map(Fraction, percent), Fraction()) * 10_000)
    return _VOLUME.sub(" ", text), mass, iu, ml


def _volume(text: str, base: re.Match[str] | None) -> Fraction | None:
    if base and base[2] == "ml":
        return Fraction(base[1])
    found = _VOLUME.search(text)
    return Fraction(found[1]) * (1_000 if found[2] == "l" else 1) if found else None


def _measure(
    amounts: Sequence[tuple[str, str]], end: str, in_ml: Fraction | None, times: Fraction
) -> Measure:
    """A name and its column may both say the strength."""
    own = (each for each in amounts if each[1].endswith(end))
    said = (tuple(Fraction(n) * _SCALES[unit] for n in re.findall(_N, e)) for e, unit in own)
    parts = [part for each in dict.fromkeys(said) for part in each]
    whole = tuple(part * times for part in parts) if times else ()
    return Measure(whole, sum(parts, Fraction()) / in_ml if parts and in_ml else None)


def _counts_in(text: str) -> Iterator[tuple[int, str]]:
    for each in _COUNT.finditer(text):
        yield int(each[1] or each[3] or each[5]), each[2] or each[4] or ""


def _holder_in(text: str) -> str:
    *_, last = None, *_COUNT.finditer(text)
    found = re.match(r" ?(?:/|per ) ?([^\W\d]+)", text[last.end() :]) if last else None
    return found[1] if found else ""


def _form_in(text: str) -> str:
    return next((form for form, words in _FORMS.items() if re.search(words, text)), "")


def _kinds_in(text: str, substances: frozenset[str]) -> frozenset[str]:
    kinds = _KINDS | (
        _OF_INSULIN if "insulin" in substances or re.search("insulin|胰岛素", text) else {}
    )
    found = {kind for kind, words in kinds.items() if re.search(words, text)}
    if "biphasic" in found:  # it is made of the other two
        found -= {"soluble", "isophane"}
    if any(each.endswith("prazole") for each in substances):  # they all are, said or not
        found.discard("enteric")
    if "ors" in substances:  # China numbers its formulas
        found.update(re.findall(r"\bi{1,3}\b", text))
    return frozenset(found)


def _identity(name: str, spellings: NameVariants) -> tuple[frozenset[str], frozenset[str], bool]:
    """The substances of a bare name, its keys, and whether it has further words."""
    words = lower_unaccented(name).split()
    codes, unknown = _read_words([e for e in words if e not in ("and", "et")], spellings)
    if codes and not (_may_be_more(name, codes, unknown) or _hides_one(unknown, codes, spellings)):
        codes = _combined(codes)
        is_more = any(not each.isdecimal() for each in unknown)
        return frozenset(codes), frozenset(["+".join(sorted(codes))]), is_more
    chinese = [_without_salt(each) for each in words if HAN.search(each)]
    keys = chinese or [_stem(words, with_salts=bool(codes))]
    return frozenset(), frozenset(filter(None, keys)), False


def _combined(codes: set[str]) -> set[str]:
    for whole, parts in _PARTS.items():
        if whole in codes or (len(parts) > 1 and parts <= codes):
            codes = codes - parts | {whole}
    return codes


def _stem(words: Sequence[str], *, with_salts: bool) -> str:
    """Of calcium gluconate nothing is left without the salt, so it stays."""
    plain = [each for each in words if each not in _FILLERS]
    return " ".join([each for each in plain if with_salts or each not in _SALTS] or plain)


def _may_be_more(name: str, codes: set[str], unknown: Sequence[str]) -> bool:
    """Whether the words that were not understood may name a substance, or another kind of it."""
    words = [each for each in unknown if not each.isdecimal()]
    if "insulin" in codes:
        return any(not re.search("|".join(_OF_INSULIN.values()), each) for each in words)
    return _has_unread_part(name, words) or any(map(_CHEMICAL.search, words))


def _hides_one(unknown: Sequence[str], codes: set[str], spellings: NameVariants) -> bool:
    """Chinese has no spaces, so a further substance may stand inside a word: 葡萄糖氯化钠."""
    words = [each for each in unknown if HAN.search(each)]
    parts = (e[at:end] for e in words for at in range(len(e)) for end in range(at + 2, len(e) + 1))
    return not {spellings[each] for each in parts if each in spellings} <= codes


def _has_unread_part(name: str, unknown: Sequence[str]) -> bool:
    """Each part of "paracetamol + foozle" must name a substance; "powder and solvent" need not."""
    parts = [
        {word for word in lower_unaccented(each).split() if not word.isdecimal()} - _FILLERS
        for each in _COMBINED.split(name)
    ]
    return len(parts) > 1 and any(part and part <= {*unknown, *_SALTS} for part in parts)


def _read_words(words: Sequence[str], spellings: NameVariants) -> tuple[set[str], list[str]]:
    """The substances that words name, the longest name first; and the words that are left."""
    codes, unknown, at = set[str](), list[str](), 0
    while at < len(words):
        ends = range(min(len(words), at + _PHRASE_WORDS_MAX), at, -1)
        end = next((e for e in ends if _code_of(" ".join(words[at:e]), spellings)), at + 1)
        phrase = " ".join(words[at:end])
        if code := _code_of(phrase, spellings) or _in_chinese(phrase, spellings):
            codes.add(code)
        elif phrase not in _SALTS and phrase not in _FILLERS:
            unknown.append(phrase)
        at = end
    return codes, unknown


def _in_chinese(word: str, spellings: NameVariants) -> str:
    found = _CHINESE_SALT.match(word) if HAN.search(word) else None
    if found is None:
        return ""
    names = (word[found.start(1) :], word[: found.end(1)], found[1])
    return next((spellings[each] for each in names if each in spellings), "")


def _without_salt(word: str) -> str:
    """Only the acid goes: 葡萄糖酸钙 is not 葡萄糖酸钠."""
    found = _CHINESE_SALT.match(word)
    return word[found.start(1) :] if found else word
