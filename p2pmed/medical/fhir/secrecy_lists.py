"""The codes and words by which ``secrecy.py`` decides; where several fit, the first counts.

Model-made, in English, French, Spanish, Chinese, Arabic and Burmese (Unicode, not Zawgyi). No
clinician or native speaker has confirmed them. Case and accents do not matter; a star ends the
beginning of a word.
"""

from __future__ import annotations

from typing import Final

from p2pmed.medical.fhir.category import Category

CODES: Final = {
    Category.HIV_STI: (
        "A5 A60 A63 A64 B20 B21 B22 B23 B24 F024 O981 O982 O983 O987 R75 Z113 Z114 Z202 Z206 "
        "Z21 Z224 Z717 "
        "7917-8 7918-6 20447-9 25836-8 31201-7 56888-1 68961-2 75622-1 24467-3 8123-2 5292-8 "
        "20507-0 24110-9 21613-5 24111-7 43304-5 43305-2"
    ),
    Category.SUBSTANCE_USE: (
        "F10 F11 F12 F13 F14 F15 F16 F18 F19 G312 K70 R780 R781 R782 R783 R784 T401 T405 T407 "
        "Z502 Z503 Z714 Z715 Z721 Z722 "
        "5643-2 3879-4 3397-7 3349-8 72109-2 75626-2"
    ),
    Category.MENTAL_HEALTH: (
        "F0 F2 F3 F4 F5 F6 F7 F8 F9 O993 X6 X7 X80 X81 X82 X83 X84 Z915 "
        "44249-1 44261-6 55757-9 55758-7 69737-5 70274-6 71354-5"
    ),
    Category.REPRODUCTIVE: (
        "N46 N96 N97 O02 O03 O04 O05 O06 O07 O08 T742 Y05 Z30 Z31 Z320 Z640 Z975 "
        "2106-3 2110-5 2118-8 19080-1 21198-7"
    ),
}
"""Beginnings of ICD-10 codes, without the point; then codes of LOINC."""

SNOMED: Final = {
    Category.HIV_STI: "86406008 62479008 165816005 76272004 15628003 105629000 8098009",
    Category.SUBSTANCE_USE: "7200002 66590003 15167005 75544000 5602001 66214007 191816009",
    Category.MENTAL_HEALTH: "58214004 35489007 370143000 13746004 47505003 21897009 6471006",
    Category.REPRODUCTIVE: "17369002 19169002 57797005 13197004 8619003",
}
"""The commonest concepts of SNOMED CT; others are found by their words."""

RESTRICTED_TERMS: Final = {
    Category.HIV_STI: (
        "hiv, h i v, hivab, plhiv, plwha, aids, human immunodeficiency, "
        "acquired immunodeficiency, acquired immune deficiency, retroviral, antiretroviral*, "
        "anti retroviral*, arv, arvs, haart, pmtct, on art, art clinic, art refill, cd4, "
        "on prep, prep refill, prep clinic, started prep, "
        "viral load, seropositiv*, syphili*, vdrl, rpr, tpha, tppa, treponem*, gonorrh*, "
        "gonococ*, chlamyd*, chancr*, trichomon*, genital herpes, genital wart*, "
        "genital ulcer*, condylom*, urethral discharge, sti, stis, std, stds, "
        "sexually transmitted, venereal, "
        "vih, pvvih, sida, immunodéficience humaine, séropositi*, charge virale, blennorr*, "
        "herpès génital, ist, mst, sexuellement transmissible*, "
        "inmunodeficiencia humana, antirretroviral*, carga viral, sífili*, gonorrea, "
        "clamidia*, herpes genital, transmisión sexual, "
        "艾滋, 爱滋, 愛滋, 人类免疫缺陷, 获得性免疫缺陷, 抗逆转录, 病毒载量, 梅毒, 淋病, "
        "淋球菌, 衣原体, 尖锐湿疣, 生殖器疱疹, 性传播, 杨梅疮, 花柳病, "
        "إيدز, السيدا, نقص المناعة البشري, نقص المناعة المكتسب, العوز المناعي البشري, "
        "الحمل الفيروسي, الزهري, سفلس, السيلان, كلاميديا, المنقولة جنسيا, منقول جنسيا, "
        "အိတ်ချ်အိုင်ဗွီ, အိပ်ချ်အိုင်ဗွီ, အေအိုင်ဒီအက်စ်, ခုခံအားကျ, ဆစ်ဖလစ်, ကာလသားရောဂါ, "
        "ဂနို"
    ),
    Category.SUBSTANCE_USE: (
        "alcoholism*, alcoholic, alcohol abuse, alcohol dependen*, alcohol use disorder, "
        "alcohol misuse, alcohol withdrawal, alcohol intoxication, alcohol problem*, "
        "alcohol test, blood alcohol, breath alcohol, heavy drink*, drinks heavily, "
        "etoh abuse, etoh use, etoh misuse, etoh dependen*, etoh withdrawal, etoh intoxication, "
        "delirium tremens, audit-c, addict*, substance use, substance abuse, drug abuse, "
        "drug user*, drug dependen*, drug screen*, drugs of abuse, injects drugs, "
        "injecting drug*, ivdu, pwid, heroin*, opium, opiates, opioid dependen*, "
        "opioid use disorder, cocain*, cannabis, marijuana, methamphetamin*, amphetamin*, "
        "yaba, methadone clinic, "
        "alcoolisme, alcoolique, alcoolémie, alcoolodépendan*, dépendance à l'alcool, "
        "sevrage alcool*, toxicoman*, "
        "alcoholemia, dependencia del alcohol, abuso de alcohol, adicción, adicto, adicta, "
        "drogadic*, drogodependen*, consumo de drogas, marihuana, metanfetamin*, "
        "酗酒, 酒精依赖, 酒精中毒, 酒精戒断, 酒瘾, 吸毒, 戒毒, 毒瘾, 毒品, 成瘾, 药物依赖, "
        "海洛因, 鸦片, 冰毒, 可卡因, "
        "إدمان, مدمن, مخدرات, تعاطي الكحول, هيروين, أفيون, كوكايين, حشيش, "
        "အရက်စွဲ, မူးယစ်ဆေး, ဘိန်း, ဆေးခြောက်, စိတ်ကြွဆေး"
    ),
    Category.MENTAL_HEALTH: (
        "phq, gad-7, gad-2, epds, depression, depressed, depressiv*, schizo*, psychos*, "
        "psychot*, psychiatr*, bipolar*, mania, manic, anxiety, panic attack*, panic disorder, "
        "ptsd, post-traumatic stress, obsessive compulsive, personality disorder, "
        "eating disorder, anorexia nervosa, bulimi*, suicid*, self-harm*, wants to die, "
        "intentional overdose, deliberate overdose, overdose on purpose, self-poisoning, "
        "mental health, mental illness, mental disorder*, mentally ill, "
        "dépressif, déprimé, déprimée, anxiété, trouble anxieux, santé mentale, "
        "maladie mentale, trouble mental, troubles mentaux, automutilation, "
        "depresión, depresiv*, deprimid*, esquizo*, psicosis, psicótic*, psiquiátr*, ansiedad, "
        "salud mental, enfermedad mental, trastorno mental, autolesi*, "
        "抑郁, 抑鬱, 忧郁, 焦虑, 精神分裂, 精神病, 精神障碍, 精神科, 精神卫生, 心理咨询, "
        "双相情感, 双相障碍, 躁狂, 躁郁, 强迫症, 创伤后应激, 自杀, 自残, "
        "思觉失调, 郁证, 郁病, 癫狂, 癫证, 狂证, 癫病, 狂病, 脏躁, 百合病, "
        "اكتئاب, انفصام, الفصام, فصام, ذهان, ثنائي القطب, اضطراب القلق, انتحار, مرض نفسي, "
        "اضطراب نفسي, الصحة النفسية, الطب النفسي, "
        "စိတ်ကျ, စိတ်ဓာတ်ကျ, စိတ်ရောဂါ, စိတ်ကျန်းမာရေး, စိတ်ကစဉ့်ကလျား, စိုးရိမ်လွန်, သတ်သေ"
    ),
    Category.REPRODUCTIVE: (
        "pregnancy test*, hcg, bhcg, upt, contracepti*, family planning, birth control, iud, "
        "iucd, condom*, morning after pill, vasectom*, tubal ligation, abortion*, miscarr*, "
        "termination of pregnancy, unwanted pregnancy, infertil*, erectile, impoten*, rape, "
        "raped, sexual assault, sexual abuse, sexual violence, "
        "test de grossesse, planning familial, planification familiale, stérilet, préservati*, "
        "avortement*, ivg, fausse couche, stérilité, viol, violence sexuelle, "
        "violences sexuelles, fausses couches, violée, violées, été violé, avorté, avortée, "
        "prueba de embarazo, test de embarazo, anticoncep*, planificación familiar, diu, "
        "condón, aborto*, esterilidad, violación, abuso sexual, violencia sexual, "
        "violada, violadas, violado, violaron, "
        "妊娠试验, 妊娠检测, 妊娠测试, 验孕, 早孕试, 避孕, 节育, 计划生育, 流产, 堕胎, 引产, "
        "不孕, 不育, 滑胎, 小产, 阳痿, 强奸, 性侵, 性暴力, "
        "做人流, 过人流, 了人流, 人流术, 人流手术, 人流后, 无痛人流, 打胎, "
        "اختبار الحمل, اختبار حمل, تحليل الحمل, تحليل حمل, منع الحمل, تنظيم الأسرة, لولب, "
        "إجهاض, العقم, اغتصاب, اعتداء جنسي, عنف جنسي, "
        "أجهضت, اغتصبت, اغتصبها, "
        "ကိုယ်ဝန်စစ်, သားဆက်ခြား, သန္ဓေတား, ကိုယ်ဝန်တား, ကိုယ်ဝန်ဖျက်, ကိုယ်ဝန်ပျက်, သားပျက်, "
        "မုဒိမ်း"
    ),
}

SIMPLIFIED: Final = (
    "愛爱 類类 獲获 轉转 錄录 載载 體体 銳锐 濕湿 溼湿 皰疱 傳传 楊杨 瘡疮 "
    "賴赖 斷断 癮瘾 藥药 鴉鸦 鬱郁 憂忧 慮虑 礙碍 衛卫 諮咨 詢询 雙双 強强 "
    "創创 傷伤 後后 應应 殺杀 殘残 證证 癲癫 臟脏 試试 驗验 檢检 測测 節节 "
    "計计 劃划 畫划 產产 墮堕 陽阳 姦奸 韋韦 倫伦 齊齐 諾诺 奧奥 鋰锂 氣气 覺觉 調调"
)
"""Pairs of a traditional Chinese character and the simplified one that these lists use."""

ALONE: Final = {
    **dict.fromkeys(("alcohol", "alcool", "酒精", "الكحول"), Category.SUBSTANCE_USE),
    **dict.fromkeys(("性病", "art", "prep", "pep"), Category.HIV_STI),
}
"""Secrets only as the whole name of a test or an illness: other texts use them for other things."""

MEDICINES: Final = {
    Category.HIV_STI: (
        "dolutegravir, raltegravir, efavirenz, nevirapin*, zidovudin*, lamivudin*, tenofovir, "
        "emtricitabin*, abacavir, lopinavir, atazanavir, darunavir, tld, dtg, azt, 3tc, tdf, "
        "多替拉韦, 依非韦伦, 奈韦拉平, 齐多夫定, 拉米夫定, 替诺福韦, دولوتيغرافير"
    ),
    Category.SUBSTANCE_USE: (
        "methadon*, metadona, buprenorphin*, buprenorfina, naltrexon*, disulfiram, "
        "acamprosat*, "
        "美沙酮, ميثادون, မက်သာဒုန်း"
    ),
    Category.MENTAL_HEALTH: (
        "antidepress*, antidepresiv*, antipsychot*, fluoxetin*, sertralin*, citalopram, "
        "escitalopram, haloperidol, risperidon*, olanzapin*, clozapin*, quetiapin*, "
        "fluphenazin*, lithium, "
        "氟西汀, 舍曲林, 氟哌啶醇, 利培酮, 奥氮平, 氯氮平, 碳酸锂"
    ),
    Category.REPRODUCTIVE: (
        "levonorgestrel, ethinylestradiol, etonogestrel, medroxyprogesteron*, depo-provera, "
        "dmpa, mifepriston*, "
        "左炔诺孕酮, 米非司酮"
    ),
}
"""Those that tell what they are taken for."""

HARMLESS: Final = (
    "hearing aids, walking aids, mobility aids, visual aids, vision aids, band aids, "
    "sleep aids, aids digestion, st depression, st segment depression, respiratory depression, "
    "marrow depression, depressed fracture, depressed skull, depressed fontanelle, "
    "dépression respiratoire, depresión respiratoria, non alcoholic, solution alcoolique, "
    "hydro alcoolique, bipolar cautery, bipolar forceps, condom catheter, السيلان الأنفي, "
    "肝郁证, 气郁证"
)
"""Phrases that hold one of the words above, and mean something else."""

PREGNANCY: Final = (
    "pregnan*, antenatal, prenatal*, postnatal*, postpartum, anc, in labour, in labor, "
    "gravid*, grossesse, enceinte, accouchement, embaraz*, parto, "
    "孕, 妊娠, 产检, 产前, 产后, 分娩, حامل, الحمل, ولادة, ကိုယ်ဝန်, မီးဖွား"
)
