"""Pages that join several medical functions: the day, a patient's record, the county's desk."""
