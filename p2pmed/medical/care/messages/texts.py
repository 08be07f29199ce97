"""Every sentence that is sent. None names a person, an illness, a medicine or a measurement.

They are not in the catalogues of the pages: a patient's language is not the reader's, and a message
must never fall back to English. The translations are model-made.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final


class Tongue(StrEnum):
    """The language of a patient's messages."""

    EN = "en"
    ZH = "zh"
    AR = "ar"
    MY = "my"
    FR = "fr"
    ES = "es"


class Occasion(StrEnum):
    """Why a patient is told something."""

    RECALL = "recall"
    LOT = "lot"
    """As ``RECALL``, of a medicine or herb that was handed out loose, or of an implant."""
    CHANGED = "changed"
    """A hospital withdrew an appointment."""
    CANCELLED = "cancelled"
    """A visit of which the patient was reminded is no longer planned for that day."""
    VISIT = "visit"
    HOSPITAL = "hospital"
    ANSWER = "answer"
    MISSED = "missed"
    READING = "reading"
    VACCINE = "vaccine"
    WELCOME = "welcome"


NAMELESS: Final = (Occasion.RECALL, Occasion.LOT, Occasion.CHANGED, Occasion.HOSPITAL)
"""These enter no log: a pseudonym beside a recall or a booking would tell whose it is."""

_COME: Final = (
    "Please call us or come to the clinic.",
    "请给我们打电话或来诊所。",
    "يرجى الاتصال بنا أو الحضور إلى العيادة.",
    "ဖုန်းဆက်ပါ သို့မဟုတ် ဆေးခန်းသို့ လာပါ။",
    "Merci de nous appeler ou de venir à la clinique.",
    "Por favor, llámenos o venga a la clínica.",
)
_URGENT: Final = (
    "Important: please call us or come today.",
    "重要：请今天给我们打电话或来诊所。",
    "مهم: يرجى الاتصال بنا أو الحضور اليوم.",
    "အရေးကြီးသည်။ ယနေ့ ဖုန်းဆက်ပါ သို့မဟုတ် လာပါ။",
    "Important : appelez-nous ou venez aujourd'hui.",
    "Importante: llámenos o venga hoy.",
)
_TEXTS: Final = {
    Occasion.WELCOME: (
        "We will send you reminders. Reply STOP to end them. In an emergency do not text: come.",
        "我们会给您发送提醒。回复TD退订。紧急情况请勿发短信，请直接就医。",
        "سنرسل لك تذكيرات. أرسل توقف لإيقافها. في الطوارئ لا تراسلنا بل احضر فورا.",
        "သတိပေးစာ ပို့ပါမည်။ ရပ်လိုလျှင် STOP ဟု ပြန်ပို့ပါ။ အရေးပေါ်ဆိုလျှင် စာမပို့ဘဲ ချက်ချင်းလာပါ။",
        "Nous vous enverrons des rappels. Répondez STOP pour arrêter. En cas d'urgence, venez.",
        "Le enviaremos recordatorios. Responda STOP para cancelar. En una urgencia, venga.",
    ),
    Occasion.VISIT: (
        "We expect you on {day}. Reply 1 if you can come, 2 if not.",
        "请于{day}前来。能来请回复1，不能来请回复2。",
        "موعدك يوم {day}. أرسل 1 إن كنت ستحضر، أو 2 إن لم تستطع.",
        "{day} တွင် လာပါ။ လာနိုင်လျှင် 1၊ မလာနိုင်လျှင် 2 ဟု ပြန်ပို့ပါ။",
        "Nous vous attendons le {day}. Répondez 1 si vous venez, sinon 2.",
        "Le esperamos el {day}. Responda 1 si puede venir, 2 si no.",
    ),
    Occasion.CANCELLED: (
        "Your visit on {day} is cancelled or moved. Please call us.",
        "您{day}的预约已取消或改期，请给我们打电话。",
        "أُلغي موعدك يوم {day} أو تغيّر. يرجى الاتصال بنا.",
        "{day} ချိန်းဆိုချက်ကို ဖျက်သိမ်း သို့မဟုတ် ရွှေ့ထားပါသည်။ ဖုန်းဆက်ပါ။",
        "Votre rendez-vous du {day} est annulé ou déplacé. Merci de nous appeler.",
        "Su cita del {day} se ha cancelado o cambiado. Por favor, llámenos.",
    ),
    Occasion.HOSPITAL: (
        "Your appointment at the hospital is on {day}. Take your slip.",
        "您在医院的预约是{day}，请带上预约单。",
        "موعدك في المستشفى يوم {day}. أحضر ورقة الموعد.",
        "ဆေးရုံချိန်းဆိုချက်မှာ {day} ဖြစ်သည်။ ချိန်းစာရွက် ယူသွားပါ။",
        "Votre rendez-vous à l'hôpital est le {day}. Prenez votre fiche.",
        "Su cita en el hospital es el {day}. Lleve su comprobante.",
    ),
    Occasion.READING: (
        "Please send us your numbers.",
        "请把您的数值发给我们。",
        "يرجى إرسال أرقامك إلينا.",
        "သင်တိုင်းထားသော ကိန်းဂဏန်းများကို ပို့ပေးပါ။",
        "Merci de nous envoyer vos chiffres.",
        "Por favor, envíenos sus cifras.",
    ),
    **dict.fromkeys((Occasion.RECALL, Occasion.LOT, Occasion.CHANGED), _URGENT),
    **dict.fromkeys((Occasion.ANSWER, Occasion.MISSED, Occasion.VACCINE), _COME),
}
"""In the order of ``Tongue``."""


def text_for(occasion: Occasion, language: Tongue, *, sender: str, day: str) -> str:
    """The whole message."""
    text = _TEXTS[occasion][list(Tongue).index(language)].format(day=day)
    return f"{sender}: {text}" if sender else text
