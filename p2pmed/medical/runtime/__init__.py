"""What medicine runs beside a node: views of records, erasure, the key vault and printing."""
