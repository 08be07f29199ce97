"""What this folder's service may use of its node. Written by ``make reference``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Protocol

from p2pmed.medical.context import Records

if TYPE_CHECKING:
    from p2pmed.medical.care.appointments.service import Appointments
    from p2pmed.medical.care.messages.service import Messages
    from p2pmed.medical.care.monitoring.service import Monitoring
    from p2pmed.medical.care.vaccines.service import Vaccines
    from p2pmed.medical.care.visits.service import Visits
    from p2pmed.medical.patient.linking.service import Linking
    from p2pmed.medical.patient.search.service import Search
    from p2pmed.medical.patient.timelines.service import Timelines
    from p2pmed.medical.supply.drugs.service import Drugs
    from p2pmed.medical.supply.medicines.service import Medicines


class MessagesContext(Records, Protocol):
    """``Records``, with the service ``messages`` and what its ``needs`` name."""

    appointments: Appointments
    drugs: Drugs
    linking: Linking
    medicines: Medicines
    messages: Messages
    monitoring: Monitoring
    search: Search
    timelines: Timelines
    vaccines: Vaccines
    visits: Visits
