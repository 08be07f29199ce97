"""Words by which a patient's message may be an emergency. Pure.

The lists are model-made, and no clinician has confirmed them. They only decide what a person reads
first, so a denial ("no chest pain") counts too: one call too many is the smaller harm.
"""

from __future__ import annotations

from typing import Final

from p2pmed.medical.fhir.secrecy import names_any

_ANYBODY: Final = (
    "emergency,urgent*,ambulance,dying,chest pain*,chest hurt*,chest is tight,chest tight*,"
    "pain in chest,pain in my chest,pain in the chest,pain in his chest,pain in her chest,"
    "heart attack,stroke,cannot breath*,can't breath*,cant breath*,can not breath*,not breathing,"
    "hard to breath*,short of breath,shortness of breath,difficulty breathing,trouble breathing,"
    "breathless,choking,blue lips,unconscious,fainted,collapsed,passed out,not waking,"
    "cannot wake,can't wake,won't wake,cannot be woken,seizure*,convuls*,fits,a fit,bleed*,"
    "vomiting blood,coughing blood,cannot speak,can't speak,slurred,face droop*,paralys*,"
    "snake*,poison*,overdose*,too many pills,too many tablets,suicid*,kill myself,want to die,"
    "wants to die,severe pain,water broke,waters broke,in labour,in labor,baby not moving,"
    "baby is not moving,throat swell*,tongue swell*,"
    "low sugar,low blood sugar,sugar low,sugar is low,sugar very low,sugar is very low,hypoglyc*,"
    "hipogluc*,低血糖,血糖低,血糖很低,血糖太低,هبوط السكر,"
    "救命,急救,救护车,胸痛,胸口痛,胸口疼,胸疼,胸闷,喘不,呼吸困难,不能呼吸,昏迷,晕倒,昏倒,叫不醒,"
    "抽搐,出血,流血,吐血,咳血,中风,嘴歪,说不出话,蛇咬,中毒,农药,自杀,想死,不想活,破水,要生了,"
    "طوارئ,إسعاف,ألم في الصدر,ألم في صدري,ألم الصدر,ضيق تنفس,ضيق في التنفس,لا أستطيع التنفس,"
    "لا يتنفس,إغماء,فقد الوعي,فاقد الوعي,تشنج,نزيف,جلطة,ثعبان,تسمم,انتحار,أريد أن أموت,"
    "အရေးပေါ်,ရင်ဘတ်အောင့်,ရင်ဘတ်နာ,အသက်ရှူမဝ,အသက်ရှူကျပ်,သတိလစ်,တက်နေ,သွေးထွက်,သွေးဆင်း,"
    "မြွေကိုက်,အဆိပ်,သေချင်,"
    "urgence,au secours,douleur thoracique,douleur à la poitrine,mal à la poitrine,pas respirer,"
    "plus respirer,mal à respirer,étouffe,inconscient*,évanoui*,saign*,hémorragi*,avc,serpent,"
    "empoisonn*,veux mourir,"
    "emergencia,urgencia,ambulancia,socorro,dolor de pecho,dolor en el pecho,duele el pecho,"
    "no puedo respirar,no puede respirar,no respira,falta de aire,falta el aire,desmay*,sangrado,"
    "sangrando,infarto,serpiente,veneno,envenen*,quiero morir*"
)
_FRAIL: Final = (
    "fever,headache,blurred,blurry,not feeding,won't feed,cannot drink,vomit*,very sleepy,"
    "发烧,发热,头痛,头疼,眼花,不吃奶,呕吐,见红,حمى,صداع,لا يرضع,قيء,ဖျား,ခေါင်းကိုက်,နို့မစို့,"
    "fièvre,mal de tête,mal à la tête,ne tète,fiebre,dolor de cabeza,no mama"
)
"""Danger signs of a pregnancy, and of a baby under two months."""
_OF_THE_FRAIL: Final = (
    "baby,newborn,pregnant,宝宝,婴儿,新生儿,怀孕,رضيع,مولود,حامل,မွေးကင်းစ,ကိုယ်ဝန်,bébé,enceinte,"
    "embarazada"
)


def is_about_the_frail(text: str) -> bool:
    """Whether it names a baby or a pregnancy, whoever owns the telephone."""
    return names_any(text, _OF_THE_FRAIL)


def names_danger(text: str, *, frail: bool) -> bool:
    """Whether it has a word of danger. ``frail``: the patient is pregnant, or a young baby."""
    counts_more = frail or is_about_the_frail(text)
    return names_any(text, _ANYBODY) or (counts_more and names_any(text, _FRAIL))
