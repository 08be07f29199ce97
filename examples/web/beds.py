"""The state machine that both web examples serve."""

import p2pmed


class Beds(p2pmed.Machine[str]):
    """Who lies in which bed."""

    @p2pmed.command
    def take(self, bed: str, who: str) -> str:
        """Give a free bed to somebody, and return who has it."""
        return self.rows.setdefault(bed, who)
