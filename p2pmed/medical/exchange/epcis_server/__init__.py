"""GS1's EPCIS 2.0 interface below ``/epcis/``, for makers' and wholesalers' programs."""
