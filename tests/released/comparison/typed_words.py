"""What people and their programs type, in the spellings that they use. All is model-made."""

TABLETS = ("Paracetamol 500 mg tablet", "Amoxicillin 500 mg capsule", "Metformin 500 mg tablet")
NAMES = (
    *("paracetamol 500mg", "Amoxicillin 500", "Tab. Zinc 20 mg", "AMLODIPINE 5MG TAB"),
    *("Omeprazole 20 mg", "阿莫西林胶囊 0.5g", "二甲双胍片", "Panadol 500 mg", "Vitamin B complex"),
    *("Rosuvastatin 10 mg", "Montelukast 10 mg", "Glimepiride 2 mg tablet", "Pregabalin 75 mg cap"),
    *("Levothyroxine 50 mcg", "缬沙坦胶囊 80mg", "Cough syrup", "Sitagliptin 100 mg"),
)
FREQUENCIES = {
    1: ("daily", "once", "od", "qd", "mane", "nocte", "hs", "1-0-0", "0-0-1", "每日一次", "每晚"),
    2: ("bd", "BID", "b.i.d.", "twice daily", "q12h", "1-0-1", "2x/day", "一日两次", "早晚各一次"),
    3: (
        "tds",
        "tid",
        "8 hourly",
        "1-1-1",
        "3 fois par jour",
        "每日3次",
        "after meals",
        "prn",
        "sos",
    ),
}
"""By the number of times a day that a program gives beside them."""
FIELDS = {
    "unit": ("tablet", "tab", "tabs", "cap", "片", "粒", "each", "dose", "pcs", "comprimé", "ml"),
    "route": ("oral", "PO", "p.o.", "by mouth", "orally", "口服", "sublingual", "via NG tube"),
    "dose": (2, 0.5, "1/2", "½", "1,5", "1-2", "500 mg", "0.5g", "2 tabs", "one", "1片"),
    "directions": ("after food", "饭后服", "if fever", "do not chew"),
    "amount": (0, 7),
    "lasting": (True, False),
    "evening_dose": (2,),
}
SCHEDULES = (
    *({"frequency": word, "every": 2} for word in ("", "daily")),
    *(
        {"frequency": word}
        for word in ("weekly", "once a week", "qod", "隔日一次", "monthly", "stat")
    ),
    {"every": 7},
    {"frequency": "bd", "times": 3},
    {"days": 0},
)
OTHER_FORMS = {
    "Paracetamol 120 mg/5 ml suspension": ("5 ml", "5", "1 tsp", "120 mg"),
    "Gentamicin 40 mg/ml injection": ("80 mg", "2 ml", "1 amp"),
    "Insulin 100 IU/ml isophane injection": ("10 IU", "10 units", "10"),
    "Salbutamol 100 mcg inhaler": ("2 puffs", "2"),
    "Clotrimazole 1% cream": ("1", "thin layer"),
    "ORS 1 L sachet": ("1", "200 ml"),
    "Timolol 0.5% eye drops": ("1 drop", "1"),
    "Lactulose syrup": ("15 ml",),
}
DOUBTFUL = (
    *({"medicine": name} for name in ("Timolol 0.5%", "Seretide 50/250", "Lantus")),
    *({"frequency": word, "times": 0} for word in ("qn", "2-1-1", "2-0-2", "1/2-0-1/2")),
    *({"route": words, "times": 1} for words in ("po weekly", "oral, alternate days")),
)
"""Orders whose words could change the amount."""
ORDER_LINES = (
    *("Paracetamol 500 mg, 10 tablets", "Amoxicillin 500 mg tds x 5 days", "ORS 2 sachets"),
    *("Zinc 20 mg 1 tab od 10/7", "阿莫西林 0.5g tid 3天", "Metformin 500 mg 1-0-1"),
)

TESTS = ("Hb", "AST", "Malaria RDT", "Urine", "ECG", "HIV test", "血糖", "Widal", "Creatinine")
RESULTS = (
    *("9.1", "9,1", "11 g/dL", "<5", "negative", "neg", "positive", "+", "++", "阴性", "1:160"),
    *("normal", "WNL", "NAD", "ok", "trace", "protein", "pending", "not done", "sinus rhythm"),
)
TEST_NAMES = ("AST:ALT", "Albumin:creatinine ratio", "Hb 9.1", "Hb=9.1", "Stool")
DIAGNOSES = (
    *(
        "URTI",
        "HTN",
        "T2DM",
        "?malaria",
        "r/o TB",
        "no pneumonia",
        "J18.9",
        "高血压",
        "感冒",
        "梅毒",
    ),
    *("Allergy to penicillin", "HIV", "depression", "Peptic ulcer", "CKD", "Asthma", "Pregnancy"),
)
MEASUREMENTS = {
    "temperature": ("38.5", "38,5", "385", "101.3 F", "101.3", "38.5°C", "41", 36.85, "afebrile"),
    "weight": ("61.5", "61,5 kg", "135 lb", "120斤", "6150", 61.255),
    "height": ("165", "1.65", "1.65 m", "65 in"),
    "glucose": ("5.6", "110", "110 mg/dl", "Hi", "2.1", 33.3),
    "pulse": ("72", "72/min", "72 bpm", "160", 71.5),
    "oxygen_saturation": ("98%", "0.98", "85", 91.25),
    "systolic": ("120/80", "190/120", "12/8", "120", "80/120", 190.25),
    "hba1c": ("7.2", "55", "7.2%"),
    "respiratory_rate": ("18", "40"),
}
ALLERGIES = (
    "Penicillin",
    "PCN",
    "青霉素",
    "sulfa drugs",
    "aspirin",
    "NKDA",
    "peanuts",
    "Augmentin",
)

PRODUCTS = {
    "Amlodipine 5 mg tablet": ("Amlodipine 5 mg", "AMLODIPINE 5MG TAB", "氨氯地平片 5mg"),
    "Ampicillin 500 mg injection": ("Ampicillin 500 mg", "Inj. Ampicillin 500mg"),
    "Ceftriaxone 250 mg injection": ("Ceftriaxone 250 mg",),
    "Salbutamol 100 mcg inhaler": ("Salbutamol 100 mcg",),
    "Dextrose 5% 500 ml infusion": (),
    "Rosuvastatin 10 mg": (),
    "Syringe 10 ml": (),
    "Gauze 10 x 10 cm": (),
}
"""Names in a table, with other spellings."""
UNIT_PRICES = ("元/片", "每片", "1片", "per tablet")
REFILLS = (("盐酸舍曲林片 50mg", "舍曲林 50mg"), ("Sertraline 50 mg tablet", "sertraline 50mg"))
"""A restricted medicine, and how it is typed the next time."""
MIXTURES = ("Ceftriaxone 1 g in normal saline", "0.9%氯化钠100ml+头孢曲松1g")
PACK_COLUMNS = (("Pack", "2x10"), ("Packing", "100's"), ("Size", "5mg*20片"), ("规格", "5mg*20片"))
