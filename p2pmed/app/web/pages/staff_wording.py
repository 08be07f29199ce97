"""Sentences that programs and commands get in the library's terms, and how a page says them.

Rule: a sentence that staff may meet is written in their words where it is raised. It stands here
only if a programmer or an operator needs its terms, or a released answer or a record has it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

FIELD_NAMES: Final[Mapping[str, str]] = {
    "at": "date or time",
    "full": "full pack",
    "gtin": "bar code number",
    "lasts": "duration",
    "next": "next visit",
    "pays": "payment",
    "per": "units",
    "pin": "PIN",
    "serials": "serial numbers",
    "since": "first day",
    "start": "first day",
    "then": "next step",
    "until": "last day",
}
"""What an English page calls the argument with which an error begins."""
LABELS: Final[Mapping[str, str]] = {
    "arm": "arm circumference",
    "because": "reason to go ahead",
    "beside": "stored with it",
    "box empty": "the dispensing box is empty",
    "breaths": "breathing rate",
    "catchment": "home village",
    "close": "make confidential",
    "cursor": "next page",
    "degrees": "temperature",
    "for good": "erase permanently",
    "happened": "already done",
    "heart": "fetal heart rate",
    "keep nameless": "keep prescriptions and claims",
    "lasting": "long-term",
    "lasts": "duration",
    "leave open": "keep visible",
    "lifted": "release the lot",
    "lower": "diastolic pressure",
    "may hand on": "may appoint another guardian",
    "over": "above the list price",
    "pays": "pays for",
    "sure": "I have checked",
    "then": "next step",
    "upper": "systolic pressure",
    "with closed": "include confidential entries",
    "womb": "fundal height",
}
"""What forms call an argument whose own name says too little. Errors may still name it."""
TRADE_WORDS: Final[Mapping[str, str]] = {
    "Pressure, upper": "Systolic BP",
    "Pressure, lower": "Diastolic BP",
    "Upper arm, round": "Arm circumference (MUAC)",
    "Height of the womb": "Fundal height",
    "Baby's heart": "Fetal heart rate",
    "Long-term sugar, HbA1c": "HbA1c",
    "Feels sick": "Nausea",
    "Sees badly": "Poor or blurred vision",
    "Vomits much": "Severe vomiting",
    "Seen or told": "Sign or symptom",
    "everybody at {0}": "the staff of the facility at {0}",
    "everybody at {0}, except its pharmacy": (
        "the staff of the facility at {0}, except its pharmacy"
    ),
    "Usual questions. Your county has not confirmed them.": (
        "These are the program’s default questions. Nobody has confirmed them for this clinic."
    ),
}
"""What English pages call words that cannot change, since records store them."""
FOR_STAFF: Final[Mapping[str, str]] = {
    "the node failed to answer": "This computer could not answer",
    "the county can make one, using the USB drive with its master key: `p2pmed laptops key`": (
        "ask whoever looks after the county's computers to make one"
    ),
    "see the node's log": "if it happens again, tell whoever looks after this computer",
    "ask a colleague; an administrator gives roles with `p2pmed staff role`": (
        "ask a colleague; an administrator gives roles under Settings, Staff"
    ),
    "plug the stick in, open it once, and see with `df -h` where it is": (
        "plug a USB drive in, open it once, and try again"
    ),
    "Ask: has any medicine ever made you ill?": "Ask about allergies to medicines.",
    "not an age": "the age is not understood",
    "the passphrase does not open this keystore": "the passphrase is wrong",
    "the authority and each home have a passphrase of their own": (
        "check the spelling; the network’s key and each computer have different passphrases"
    ),
    "The patient had {0} from {1}": "The patient reacted to {1} ({0})",
    "The patient had {0} in {1} from {2}": "The patient reacted to {2} in {1} ({0})",
    "{0} is a live vaccine, and the record says that she may be pregnant.": (
        "{0} is a live vaccine, and she is or may be pregnant."
    ),
    "nothing becomes final until {0} more of the validators are reachable": (
        "your work is saved here, and is confirmed once {0} more of the computers can be reached"
    ),
    "switch them on, or bring them near: `p2pmed peers`": (
        "if those computers should be here, switch them on"
    ),
    "This machine says that today is {0}, and was last in use on {1}. If the date is right, "
    "confirm it: p2pmed clock confirm DATE": (
        "This computer says that today is {0}, and was last in use on {1}. If that is right, "
        "press “Type today’s date”"
    ),
    "This machine says that today is {0}, its records say {1}. If the machine is right, "
    "confirm it: p2pmed clock confirm DATE": (
        "This computer says that today is {0}, its records say {1}. If the computer is right, "
        "press “Type today’s date”"
    ),
    "the node is closed": "p2pmed is shutting down on this computer",
    "the node began again before it could answer": "p2pmed restarted before it could answer",
    "this node runs without medicine": "this computer runs without the medical functions",
    "this node has no home in which staff could be": "this computer keeps no list of staff",
    'add "{0}" to `functions` in p2pmed.toml, and start the node again': (
        'an administrator adds "{0}" to `functions` in p2pmed.toml, and restarts this computer'
    ),
    # The reason names blocks and types. The settings and `doctor` give it.
    "its ledger is halted: {0}": (
        "this computer has stopped confirming entries with the other computers"
    ),
    "A pack with this number is in the ledger already.": (
        "A pack with this number is registered already."
    ),
    "an administrator does: `p2pmed staff enrol NAME --person FILE`": (
        "an administrator must link it to a staff member"
    ),
    "`p2pmed staff add`, then `p2pmed unlock --as`": (
        "ask an administrator to add you under Staff, then sign in"
    ),
    "do it at a device of the hospital; if this is one, enrol it again as such: `p2pmed network "
    "answer --role hospital`": (
        "do this on a computer of the hospital; if this is one, have it set up again as a hospital"
    ),
    "a bundle is for `p2pmed bundle import`": ("import it under Backups instead"),
    "others need the authority: `p2pmed network answer`": (
        "others must be added by whoever keeps the network's master key"
    ),
    "nobody has enrolled this key file": ("this key file is not linked to a staff member"),
    "The computer that had admitted this one is revoked, and no other is left. Ask the county to "
    "revoke it again, with `--keep {0}`.": (
        "The computer that admitted this one has been blocked, and no other is left. Ask the "
        "county to revoke it again, and to keep computer {0}."
    ),
    "this computer's network membership expired on {0}": (
        "this computer's permission to exchange records expired on {0}"
    ),
    "this computer's network membership expires on {0}": (
        "this computer's permission to exchange records expires on {0}"
    ),
    "its network membership expired on {0}": "its permission to exchange records expired on {0}",
    "its network membership expires on {0}": "its permission to exchange records expires on {0}",
    "network membership until {0}": "may exchange records until {0}",
    "It was handed out while that computer's membership had expired; the record counts "
    "after the renewal.": (
        "It was handed out while that computer's permission to exchange records had expired; "
        "the entry counts once that is renewed."
    ),
    "This computer's network membership has expired. Your entry is kept, and takes effect "
    "once the membership is renewed. Do not enter it again.": (
        "This computer's permission to exchange records has expired. Your entry is kept, and "
        "takes effect once that is renewed. Do not enter it again."
    ),
    "connect to the computer that added this one, or exchange records with it by USB drive;"
    " the membership then renews automatically: `p2pmed drives exchange`": (
        "connect to the computer that added this one, or exchange records with it by USB drive;"
        " the permission then renews automatically: `p2pmed drives exchange`"
    ),
    "plug in the USB drive with the network's master key, renew the membership, and restart"
    " this computer: `p2pmed laptops renew`": (
        "plug in the USB drive with the network's master key, renew the permission, and restart"
        " this computer: `p2pmed laptops renew`"
    ),
    "its recovery words are not written down": (
        "the words that open its records after a loss (recovery words) are not written down"
    ),
    "it belongs to no group of computers": "no computers are set up to confirm its records",
    "its group of computers needs attention": (
        "the computers that confirm its records need attention"
    ),
    "another group of computers decides about it": (
        "other computers decide whether it is confirmed"
    ),
    "this parcel of records is meant for other computers": (
        "this records file is meant for other computers"
    ),
    "this parcel of records is damaged, and nothing was imported": (
        "this records file is damaged, and nothing was imported"
    ),
    "copy the file again, or wait: the sender's next parcel will bring the same records": (
        "copy the file again, or wait: the sender's next file will bring the same records"
    ),
    "this file is not a parcel of records": "this is not a records file from another facility",
    "the parcel of records has no digital signature": ("the records file has no digital signature"),
    "the parcel's digital signature is damaged": (
        "the records file's digital signature is damaged"
    ),
    "this parcel is of another kind, or was altered": (
        "this records file is of another kind, or was altered"
    ),
    "no parcel file was received": "no records file was received",
    "choose the parcel's file, or use the code": (
        "choose the file whose name ends in .parcel, or use the code"
    ),
    "this file is a parcel": "this is a records file that a patient carried",
    # Commands name a group or a patient by digits, which mean nothing on a page.
    "{0} names {1} meshes that this one could merge with": (
        "that group of computers is no longer nearby, or cannot be merged with ours"
    ),
    "`p2pmed mesh status` lists those in sight; a county's ledger merges with none, nor do two "
    "that continue the same ledger": "choose one of the groups that are nearby now",
    "{0} has not agreed yet, as far as is known here": "the other group has not agreed yet",
    "on its devices: {0}": "ask somebody in that group to accept our computers first",
    "{0} has agreed to take in this mesh already": (
        "the other group has already agreed to accept our computers"
    ),
    "join it: {0}": "choose to join their group instead",
    "each mesh has admitted the other: merge while they see each other": (
        "each group has accepted the other: connect their computers, then try again"
    ),
    "entry {0} is not of this dispute's patient": (
        "one of the entries that you chose belongs to another patient"
    ),
    "{0}: no member here has this device": "the computer that you chose is not in this network",
    "All {0} doses of vial {1} are recorded already.": (
        "All {0} doses of this vial are recorded already."
    ),
    "vial: which one? The open vials are {0}": "vials of several lots are open: enter the lot",
    "write on the vial: {0}, until {1}": "write on the vial: use until {1}",
    "that matches {0}: {1}": "that matches {0}",
    "that is part of the name of {0}: {1}": "that is part of the name of {0}",
    "type the first digits of the right patient's number; {0}": (
        "choose the right patient, or type more of the name"
    ),
    "those lines came with load {0}. To correct them, run `p2pmed tables undo {1}` on the "
    "computer that loaded them; otherwise {2}": (
        "those lines came with an earlier file. To correct them, undo its import on the computer "
        "that imported it: `p2pmed tables undo {1}`; otherwise {2}"
    ),
    "visit {0} is another patient's": "one of these visits belongs to another patient",
    "visit {0} was withdrawn": "one of these visits was withdrawn",
    "; meshes turned away since the start: {0}": "; computer groups refused since the start: {0}",
    "patient {0} has died": "the record says that this person, or one of the family, has died",
    "patient {0} is not on this policy": "somebody whom you named is not on this policy",
    "patient {0} is insured until {1}": "one of these people is already insured until {1}",
    "the premium depends on the age of patient {0}": (
        "the premium depends on age, and the age of one of these people is not known"
    ),
    "this card's owner is registered here already, as {0}": (
        "this card's owner is already registered here"
    ),
    # Records keep these sentences, so their English stays where it is raised.
    "a visit that does not say whose it is": "this visit names no patient",
    "a visit that does not open: it is damaged": "this visit is damaged, and cannot be opened",
    "a visit that says nothing sensible: {0}": "this visit cannot be understood: {0}",
    "a visit of nobody on its list": "this visit is for somebody who was not on the list",
    "Prescribed is {0}; pack {1} is {2}.": "{0} was prescribed, but pack {1} is {2}.",
    "Prescribed is {0}, and no other may be given for it.": (
        "{0} was prescribed, and no substitute may be given."
    ),
    "Prescribed is {0}, and {1} is another substance.": (
        "{0} was prescribed, and {1} is another substance."
    ),
    "{0}, and nobody can say for how long this is enough.": (
        "{0}, and it is not known how many days this supply lasts."
    ),
    "Lot {0} is held here: somebody fell ill after it.": (
        "Lot {0} is in quarantine here: somebody fell ill after a dose from it."
    ),
    "The meter gave a limit, and no value: measure again": (
        "The meter showed Hi or Lo, and no value: measure again"
    ),
    "stock: the book has none of it, so it is not lowered": (
        "stock: the stock book shows none of this medicine, so nothing is deducted"
    ),
    "allergies, and what {0} does not go with. {1}": "allergies, and interactions of {0}. {1}",
    "Without its code, no recall will find this implant.": (
        "Without its code, this implant cannot be traced in a recall."
    ),
    "Its last day of use was {0}.": "It expired on {0}.",
    "Two papers for the registrar. If they tell of one birth or death, withdraw one.": (
        "There are two notices for the registrar. If they are about the same birth or death, "
        "withdraw one."
    ),
    "{0} is in no list, and is open. If it refills a closed medicine, close it.": (
        "{0} is not on any list, and is not confidential. If it is a refill of a "
        "confidential medicine, make it confidential too."
    ),
    "The stock was received after that day, so it is not lowered. Count it: {0}": (
        "This stock was received after that day, so nothing is deducted from it. Count "
        "this stock: {0}"
    ),
    "It may have been handed out: a computer that was lost wrote so, and that entry does not "
    "count.": (
        "It may have been handed out: a lost computer recorded that, but the record is not valid."
    ),
    "It was handed out when the credential had expired; that counts after the renewal.": (
        "It was handed out while that computer's membership had expired; the record counts after "
        "the renewal."
    ),
    "It may have been handed out: its place wrote so, and the county refused that entry.": (
        "It may have been handed out: its facility recorded that, but the county refused the "
        "record."
    ),
    "It may have been handed out: its place wrote so, and that entry is decided elsewhere.": (
        "It may have been handed out: its facility recorded that, but the record is not "
        "confirmed here."
    ),
    "Lot {0} of {1} is recalled, and {2} has that lot number. If it is that medicine, stop the "
    "lot or join them.": (
        "Lot {0} of {1} is recalled, and {2} has that lot number. If it is the same medicine, "
        "stop the lot or link the two items."
    ),
    "The book has too few. Count them.": "The stock book shows too little. Count this stock.",
    "Medicines from another place may be closed here.": (
        "Medicines from another facility may be hidden here."
    ),
    "A test result is grave": "A test result is critical",
    "A medicine that has run out must not be given again: read the chart": (
        "A medicine that has run out must not be refilled: check the record"
    ),
    "Last period {0}? That is still to come. Record the right day": (
        "Last period {0}? That is in the future. Record the right day"
    ),
    "A restricted entry bars a medicine: ask the prescriber": (
        "A confidential entry rules out a medicine: ask the prescriber"
    ),
    "{0}: it is in no table here": "{0}: no safety information is available here",
    "{0} is there already for {1} days.": "{0} was already ordered (days left: {1}).",
    "interactions with {0}: the table has no rule": (
        "interactions with {0}: no information is available"
    ),
    "interactions with {0}: in no table here": (
        "interactions with {0}: this medicine is not known here"
    ),
    "no source gives the dose for weak kidneys": (
        "no dose information is available for reduced kidney function"
    ),
    "{0} is more than the most{1}: {2} {3}.": "{0} is more than the maximum{1}: {2} {3}.",
    "no source gives the most at one time": "the maximum single dose is not known",
    "{0} is {1} times the most{2}.": "{0} is {1} times the maximum{2}.",
    "{0} is more than the most{1}: {2}.": "{0} is more than the maximum{1}: {2}.",
    "With {0} it comes to {1} mg a day. The most{2} is {3} mg.": (
        "With {0} it comes to {1} mg a day. The maximum{2} is {3} mg."
    ),
    "With {0} it comes to {1} units a day. The most{2} is {3} units.": (
        "With {0} it comes to {1} units a day. The maximum{2} is {3} units."
    ),
    "{0} is less than half of the least{1}: {2} {3}.": (
        "{0} is less than half of the minimum{1}: {2} {3}."
    ),
    "Most doses of {0} in a day: {1}.": "Maximum doses of {0} in a day: {1}.",
    "the tables have no rule for it": "no safety rule covers it",
    "no rule speaks against it, but the rules have no source": (
        "no problem was found, but the rules used cite no source"
    ),
    "no rule speaks against it, but no source says that they are complete": (
        "no problem was found, but the rules used may be incomplete"
    ),
    "the table of {0} is confirmed by nobody": "no clinician has confirmed the rules for {0}",
    "Complaints in free words were not compared; their diagnoses were.": (
        "Free-text complaints were not checked; diagnoses were."
    ),
    "stock, recall and expiry: is it {0}? Name it so": (
        "stock, recall and expiry: is it {0}? Use that name"
    ),
    "amount: the line was not understood, so the stock is not lowered": (
        "amount: the line was not understood, so nothing is deducted from the stock"
    ),
    "That holds for {0} days after its last dose.": (
        "This applies for {0} days after its last dose."
    ),
    "{0} came with details that no check can read: compare it yourself.": (
        "{0} has details that cannot be checked automatically: check it yourself."
    ),
    "a test result came with details that no check can read": (
        "a test result has details that cannot be checked automatically"
    ),
    "It cannot be converted to {0}.": "The dose cannot be converted to {0}.",
    "{0} is not coded: compare it yourself.": (
        "{0} is not coded, so it was not checked: check it yourself."
    ),
    "{0} is not coded: code it, or compare it yourself.": (
        "{0} is not coded, so it was not checked: code it, or check it yourself."
    ),
    "This limit has no source.": "No source is given for this limit.",
    "its source names no limit": "the rule's source gives no limit",
    "No limit fits this patient and route.": "No dose limit is known for this patient and route.",
    "Ask your clinician how much effort is safe for you.": (
        "Ask your clinician how much exercise is safe for you."
    ),
    "This reading may be wrong: ask, and correct it": (
        "This reading may be wrong: ask the patient, and correct it"
    ),
    "Measure again after 10 minutes; if it stays, refer today": (
        "Measure again after 10 minutes; if it is no better, refer today"
    ),
    "Call now: sugar at once if awake, and emergency care": (
        "Call now: give sugar at once if the patient is awake, and arrange emergency care"
    ),
    "Call now: sugar at once, and measure again after 15 minutes": (
        "Call now: give sugar at once, and measure again after 15 minutes"
    ),
    "Call, and have it measured again": "Call, and ask the patient to measure again",
    "its list was made by another device, which alone can open it": (
        "the list for this visit was made on another computer, and only that computer "
        "can open the visit"
    ),
    "it does not come from whoever had the list": (
        "this visit did not come from the person who had the list"
    ),
    "The device that signed it was revoked later, and may have been stolen. Ask its clinic.": (
        "The computer that signed this prescription was later revoked, and may have been stolen. "
        "Ask the clinic that wrote it."
    ),
    "Its prescriber's qualification is suspended or withdrawn.": (
        "The prescriber's qualification is suspended or withdrawn."
    ),
    "A prescriber of that place is suspended, and the sheet does not show who signed. "
    "Call there.": (
        "A prescriber at that facility is suspended, and the prescription does not show who "
        "signed it. Call the facility."
    ),
    "It was refused: {0} {1}": "The prescription was refused: {0} {1}",
    "give another medicine, or say why it is right (--because)": (
        "give another medicine, or enter a reason for giving this one (--because)"
    ),
    "{0}: none may be given now, after {1} this week.": (
        "{0}: no more may be given now, after giving {1} this week."
    ),
    "This was written on a computer that had joined no network": (
        "This prescription was written on a computer that had not joined a network"
    ),
    "all of it may be given by {0}": "the full amount can be dispensed by {0}",
    "This was written in another village": "This prescription was written in another village",
    "{0} has been preparing it since {1}. Call there.": (
        "{0} has been preparing this prescription since {1}. Call them."
    ),
    "Only {0} may fill this one.": "Only {0} may fill this prescription.",
    "{0} of {1} were given, at {2}: neither knew of the other. Call the patient, who may have "
    "taken too much.": (
        "{0} were given instead of {1}, at {2}: neither knew of the other. Call the patient, who "
        "may have taken too much."
    ),
    "It is possible from {0}.": "This dose can be given from {0}.",
    "{0} is given until {1} at this age.": "{0} can be given only until {1} at this age.",
    "{0} comes four weeks after the last dose of {1}.": (
        "{0} is due four weeks after the last dose of {1}."
    ),
    "{0} is complete: this dose is not needed.": (
        "{0} is complete (all doses were given): this dose is not needed."
    ),
    "Vial {0} was to be used until {1}.": "This vial should not be used after {1}.",
    "Lot {0} is set aside here: {1}.": "Lot {0} is quarantined here: {1}.",
    "A medicine clashes with an allergy or another medicine": (
        "A medicine conflicts with an allergy or another medicine"
    ),
    "Perhaps registered twice": "Possibly registered twice",
    "no current order has such a dose left: enter it as a new medicine": (
        "no current order has such a dose left to give: enter it as a new medicine"
    ),
    "The last dose was recorded {0} min ago; the order counts as the first. Is the next one due?": (
        "The last dose was recorded {0} min ago (the order itself counts as the first dose). Is "
        "the next dose due?"
    ),
    "{0} is dangerous if this test is “{1}”. Under the test, choose what it is.": (
        "{0} is dangerous if this test is “{1}”. Under the test, choose which kind of test it is."
    ),
    "Give the patient {0} back.": "Refund {0} to the patient.",
    "{0} was paid at a mistyped price: {1} in place of {2}.": (
        "{0} was paid at a mistyped price: {1} instead of {2}."
    ),
    "The price of {0} changed that day from {1} to {2}. If the first was a mistake, {3} is due "
    "in place of {4}.": (
        "The price of {0} changed that day from {1} to {2}. If the first price was a mistake, "
        "{3} is due instead of {4}."
    ),
    "Its last count may have had it already. Count it again: {0}": (
        "The last stock count may already include this medicine. Count again: {0}"
    ),
    "Which had the skin test: {0}, or what runs in it?": (
        "Which was the skin test for: {0}, or the medicine added to it?"
    ),
    "{0} is only a carrier. Which medicine had the skin test?": (
        "{0} is only the infusion fluid. Which medicine was the skin test for?"
    ),
    "only {0} in it has rules: look up the rest": (
        "only {0} in this medicine could be checked: look up the other ingredients"
    ),
    "an earlier visit or an uncoded test names this medicine or its group": (
        "an earlier visit, or a test without a code, mentions this medicine or its group"
    ),
    "{0}, which is related. What happened then?": (
        "{0}, which is related to this medicine. What reaction did the patient have?"
    ),
    "The record says of {0}: not to be given.": "The record says that {0} must not be given.",
    "{0}. The words of this line name it.": "{0}. The text of this order mentions it.",
    "{0}. This contains it.": "{0}. This medicine contains it.",
    "{0}. By its name, this contains it.": "{0}. Judging by its name, this medicine contains it.",
    "{0}: ask, and compare": "{0}: ask the patient, and compare with this medicine",
    "An illness, now or earlier, may raise this risk.": (
        "A current or past illness may raise this risk."
    ),
    "A line of the medicines mentions {0}: ask whether it is taken.": (
        "An entry in the patient's medicines mentions {0}: ask whether the patient takes it."
    ),
    "{0} does not go with {1}.": "{0} should not be taken with {1}.",
    "nobody said whether {0} was a course, so ask about it": (
        "it is not recorded whether {0} was a short course, so ask the patient"
    ),
    "{0} with {1} needs care.": "Use {0} with {1} only with caution.",
    "one medicine of a class": "the patient should take only one medicine of each class",
    "If it is a lasting treatment, mark it so.": (
        "If this is a long-term treatment, mark it as long-term."
    ),
    "If an illness needs it for longer, enter that diagnosis.": (
        "If an illness needs a longer course, enter that diagnosis."
    ),
    "{0} is a single dose, and is not repeated so soon.": (
        "{0} is given as a single dose, and should not be repeated so soon."
    ),
    "A course of {0} has at most {1} days.": "A course of {0} lasts at most {1} days.",
    "Days since {0} was last given: {1}. Usually it is at least {2}.": (
        "Days since {0} was last given: {1}. The usual gap is at least {2}."
    ),
    "That weight is still in question: confirm or correct it.": (
        "The recorded weight looks doubtful: confirm or correct it."
    ),
    "This is too much for a light patient. Weigh the patient first.": (
        "This dose is too high for a patient of low weight. Weigh the patient first."
    ),
    "This is ten or more times a usual amount of this form. Is the number right?": (
        "This is at least ten times the usual amount for this dosage form. Is the number right?"
    ),
    "No rule gives the dose of {0} for this child.": (
        "This program has no rule for the dose of {0} for this child."
    ),
    "{0}; with what else is taken today, {1}": "{0}; with the other medicines taken today, {1}",
    "{0} is more than is usual.": "{0} is more than the usual dose.",
    "The amount of each substance in it is not known.": (
        "The amount of each ingredient in this medicine is not known."
    ),
    "“{0}” was not compared with the limits of {1}.": (
        "“{0}” was not checked against the dose limits of {1}."
    ),
    "Medicines from another place may be closed here. Ask what else the patient takes.": (
        "Medicines from another facility may be hidden here. Ask what else the patient takes."
    ),
    "a result without an exact date is beyond a limit: read it first": (
        "a test result with no exact date is outside the limits: read it first"
    ),
    "a test result is not coded": "a test result has no code",
    "{0} is not usually given from {1} of age.": (
        "{0} is not usually given at {1} of age or older."
    ),
    "{0} is not given in a pregnancy, and she may be pregnant.": (
        "{0} must not be given in pregnancy, and this patient may be pregnant."
    ),
    "not pregnant, by sex, age or the record": "not pregnant, according to sex, age or the record",
    "only in a pregnancy": "applies only in pregnancy",
    "Kidney value {0} on {1}: {2}": "Kidney test result {0} on {1}: {2}",
    "Not coded yet, so ask whether this is true. {0}": (
        "This entry has no code yet, so ask the patient whether this applies. {0}"
    ),
    "It waits for its infusion, which was not given.": (
        "This medicine is on hold, because its infusion was not given."
    ),
    "It waits for its additive, which was not given.": (
        "This infusion is on hold, because the medicine to be added was not given."
    ),
    "Lot {0} ends before the treatment does.": "Lot {0} expires before the treatment ends.",
    "Lot {0} of {1} is recalled. Is it this one?": (
        "Lot {0} of {1} is recalled. Is this medicine from that lot?"
    ),
    "Its skin test is positive.": "The skin test for this medicine is positive.",
    "{0}: that does not go with the rest of the order.": (
        "{0}: this conflicts with the rest of the order."
    ),
    "This form is not given {0}. Check the product and the route.": (
        "This dosage form is not given {0}. Check the product and the route."
    ),
    "An injection every day for {0} days: is it given so often?": (
        "An injection every day for {0} days: is it really given that often?"
    ),
    "{0} at one time: is another unit meant?": "{0} in one dose: did you mean another unit?",
    "One dose comes to {0}, but this form is taken whole. Check the dose.": (
        "One dose comes to {0}, but this dosage form cannot be split. Check the dose."
    ),
    "the stock book has no lot {0} of this item, and no other": (
        "the stock book has neither lot {0} nor any other lot of this item"
    ),
    "Answered before: {0}": "Warning already answered: {0}",
    "Lot {0} of {1} was typed in, and its packs were scanned too. If that was one delivery, the "
    "stock has {2} too many.": (
        "Lot {0} of {1} was typed in, and its packs were scanned too. If that was one delivery, "
        "the recorded stock is too high by {2}."
    ),
    "lots booked: {0}; new items: {1}": "lots added to the stock book: {0}; new items: {1}",
    "Instead of it, or on top?": "Should this replace it, or be taken as well?",
    "Record a vaccine on the vaccination card: only there it counts.": (
        "Record a vaccine under Vaccinations: only then does it count towards the schedule."
    ),
    "no table for this patient, or no strength": (
        "no dose rule fits this patient, or the medicine's strength is not known"
    ),
    "Something else in the record was considered.": (
        "Something else in the record was also taken into account."
    ),
    "stock: nobody has said how many, so it is not lowered": (
        "stock: no quantity was entered, so nothing is deducted"
    ),
    "stock: every lot came after that day, so it is not lowered": (
        "stock: every lot was received after that day, so nothing is deducted"
    ),
    "stock: it is counted in another unit here, so it is not lowered": (
        "stock: it is counted in a different unit here, so nothing is deducted"
    ),
    "Look at the decimal point.": "Check the decimal point.",
    "Look it up first.": "Look up the dose first.",
    "the rules list all its interactions": ("the rules include all interactions of this medicine"),
    "{0} tablets at one time: are milligrams meant?": (
        "{0} tablets in one dose: did you mean milligrams?"
    ),
    "{0}: this medicine is not safe with it.": (
        "{0}: this medicine is not safe for a patient with this."
    ),
    "{0}: this medicine may do harm with it.": ("{0}: this medicine may harm a patient with this."),
    "it is taken alone": "no other medicine is taken with it",
    "CAREFUL: entries that wait to be coded: {0}": (
        "CAREFUL: entries that still need a diagnosis code: {0}"
    ),
    "Short: under {0} days. A transfer fills up to {1} days.": (
        "Stock is low if it lasts under {0} days. A transfer tops it up to {1} days."
    ),
    "start values: no authority has confirmed them": (
        "these are default values: no health authority has confirmed them"
    ),
    "CAREFUL: counted by a proposed code, which nobody has confirmed: {0}": (
        "CAREFUL: entries counted under a suggested diagnosis code that nobody has confirmed: {0}"
    ),
    "CAREFUL: not counted, records without a day: {0}": (
        "CAREFUL: records that are not counted, because they have no date: {0}"
    ),
    "CAREFUL: cases that died, nobody recorded of what: {0}": (
        "CAREFUL: cases who died, with no cause of death recorded: {0}"
    ),
    "Rules: {0}.": "Insurance product and version: {0}.",
    "Decided by the rules {0}. You can object until {1}.": (
        "Decided under the insurance product {0}. You can object until {1}."
    ),
    "write dose, vial=10, or foot/feet=3": (
        "type a unit such as dose; for a pack, add how many it holds, such as vial=10"
    ),
    "gtin: not 14 digits with a right check digit": (
        "this bar code number is not valid: scan it again, or check each digit"
    ),
    "{0} typed, not taken as a value": "{0} was typed, but is not a valid measurement",
    "a name is short, and means one row whoever has it, however certain": (
        "a text can be remembered only if it is short and means one diagnosis, with no "
        "certainty chosen"
    ),
    "{0} is there already.": "The patient already has {0}.",
    "{0}: a text of at most {1} characters is needed": "{0}: type at most {1} characters",
    "{0} is needed": "{0}: this must be filled in",
    "{0}: a whole number up to {1} is needed": "{0}: enter a whole number, up to {1}",
    "{0}: at least {1} digits of its number are needed": (
        "{0}: none was chosen. Choose one, or type at least the first {1} characters of its number"
    ),
    "id: at least {0} digits of a transaction's id are needed": (
        "type at least the first {0} characters of the entry's reference number"
    ),
    "`p2pmed patient list` shows everybody here": (
        "see the list of all patients: `p2pmed patient list`"
    ),
    "name it first: `p2pmed stock item`": "add it to the stock book first: `p2pmed stock item`",
    "choose what the words count as": "choose the diagnosis that this text means",
    "give at least one number": "enter at least one measurement",
    "settle the earlier policy, from {0}, first": (
        "the earlier policy, from {0}, has not begun yet or is not paid"
    ),
    "it is renewed each day that this stick is plugged in": (
        "a new backup is made on each day that this USB drive is plugged in"
    ),
    "compare the code; if it is right, keep the slip until the council's log has come": (
        "check the code; if it is right, keep the slip and try again after the next "
        "exchange of records"
    ),
    "answers of a group that repeats go in a list under its linkId": (
        "open the form again, and answer each repeated group of questions separately"
    ),
    "hospital: which hospital?": "enter the hospital's name",
    "the number holds another birth date": (
        "the birth date in this ID number differs from the one entered"
    ),
    "is it this person's number? If so, leave the birth date and sex to it": (
        "check that it is this person's number. If it is, leave the birth date and sex empty"
    ),
    "the check digit is wrong: a digit is mistyped": (
        "this number is not valid: a digit is mistyped"
    ),
    "gift {0}": "donation number {0}",
    "held: {0}": "set aside: {0}",
    "appoint a guardian with `p2pmed patient delegate`": (
        "to appoint a guardian: `p2pmed patient delegate`"
    ),
    "no column has {0}: what holds for all lines?": (
        "the file has no column {0}: which value applies to all lines?"
    ),
    "which line names the columns? 0 is none": (
        "which line has the column headings? Choose 0 if there are none"
    ),
    "CAREFUL: still the template's example: line {0}": (
        "CAREFUL: these lines still hold the template's example: {0}"
    ),
    "no facility has the place {0} itself: which one is meant?": (
        "{0} is an area, not a facility: which facility is meant?"
    ),
    "How old? For a baby this is a danger sign: {0}": (
        "Ask the patient's age. For a baby this is a danger sign: {0}"
    ),
    "{0} had this pack. {1} counts its shelf, and looks which pack it scanned.": (
        "{0} had this pack. {1} should count its stock, and check which pack it scanned."
    ),
    "{1} had this pack. {0} counts its shelf, and looks which pack it scanned.": (
        "{1} had this pack. {0} should count its stock, and check which pack it scanned."
    ),
    "On {0} your insurance had not begun, or was not paid.": (
        "On {0} your insurance had not begun, or its premium was not paid."
    ),
    "a note": "shows a note only",
    "needs a reason": "the prescriber must give a reason",
    "needs a second person": "a second prescriber must sign",
    "most days of a course: {0}": "longest course, in days: {0}",
    "usual days of a course: {0}": "usual course, in days: {0}",
    "unless it is lasting, or taken as needed": "unless it is long-term, or taken as needed",
    "these rules are complete: {0}": "all known rules are listed for: {0}",
    "with an illness coded {0}": "if the patient has an illness with the ICD-10 code {0}",
    "coded illnesses in the record: {0}": "diagnoses in the record that were checked: {0}",
    "{0} may contain it too, and was not counted": (
        "{0} may contain the same ingredient, and was not included in the total dose"
    ),
    "cannot be judged": "severity not known",
    "nothing becomes final: this computer follows the mesh of {0}": (
        "records saved here cannot be confirmed: this computer is in the computer group of {0}"
    ),
    "the recovered mesh has not reached the county: no hand-over is final yet": (
        "transfers are not confirmed until this clinic has connected to the county since its "
        "computers were restored"
    ),
    "the mesh was recovered without this computer: {0}": (
        "the computer group was recovered without this computer: {0}"
    ),
    "this computer belongs to no mesh: nothing that it writes becomes final here": (
        "this computer is in no computer group, so records saved here cannot be confirmed"
    ),
    "follow the mesh of its neighbours: `p2pmed mesh follow {0}`": (
        "use the group of the computers nearby: `p2pmed mesh follow {0}`"
    ),
    "found the county's mesh, or follow it: `p2pmed mesh found`": (
        "start the county's computer group, or follow it: `p2pmed mesh found`"
    ),
    "the known meshes are other places'; found this one's: `p2pmed mesh found`": (
        "the groups that this computer knows belong to other places; this place needs "
        "its own: `p2pmed mesh found`"
    ),
    "none was issued: nobody is asked for one": (
        "no qualifications are recorded, so none is required for any task"
    ),
    "No parcel is on its way.": "No records file is on its way.",
    "nobody except the author": "nobody has read this record, except the person who wrote it",
    "waiting for a person: {0}": "messages waiting for somebody to choose their patient: {0}",
    "nothing is disputed": "no patient has disagreed with an entry",
    "this machine says that today is {0}": "this computer says that today is {0}",
    "either a diagnosis or a medicine is needed": "enter a diagnosis or a medicine",
}
