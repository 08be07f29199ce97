"""Every family of cases, by its name."""

from tests.released.comparison import (
    access_cases,
    box_cases,
    cases,
    clinic_cases,
    day_cases,
    hospital_cases,
    manual_cases,
    record_cases,
    region_cases,
    supply_cases,
    vaccine_cases,
    village_cases,
)

FAMILIES = {
    each.__name__: each
    for each in (
        cases.orders,
        cases.findings,
        cases.checks,
        cases.hospital,
        cases.histories,
        cases.letters,
        cases.prices,
        cases.stock,
        cases.restores,
        cases.readers,
        hospital_cases.dosages,
        village_cases.cashier,
        village_cases.village,
        clinic_cases.shelves,
        box_cases.boxes,
        vaccine_cases.vaccinations,
        clinic_cases.visits,
        clinic_cases.counter,
        clinic_cases.laptops,
        clinic_cases.claims,
        access_cases.access,
        access_cases.losses,
        record_cases.corrections,
        record_cases.endings,
        record_cases.results,
        day_cases.triage,
        day_cases.apart,
        supply_cases.shipments,
        supply_cases.older,
        access_cases.leavers,
        region_cases.region,
        manual_cases.manual,
    )
}
