"""The constructs that only newer references treat as Plumbline does."""

from dataclasses import dataclass

from ..settings import Reference

EVERY_RELEASE = (1, 0)


@dataclass(frozen=True)
class Feature:
    """The first release of each program that behaves like Plumbline's dialect for it."""

    terraform: tuple[int, int]
    opentofu: tuple[int, int]

    def is_in(self, reference: Reference) -> bool:
        return reference.version >= (self.opentofu if reference.is_opentofu else self.terraform)


NULL_ARGUMENTS = Feature(terraform=(1, 16), opentofu=(1, 13))
MERGE_LISTS = Feature(terraform=EVERY_RELEASE, opentofu=(1, 12))
WIDE_SUBNETS = Feature(terraform=EVERY_RELEASE, opentofu=(1, 13))
ASSUMPTIONS = Feature(terraform=EVERY_RELEASE, opentofu=(1, 13))
