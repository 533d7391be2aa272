"""A policy that an apply has revoked is reported if somebody attaches it again."""

import subprocess

from .estate import Estate

GROUP = "vault_identity_group.staff"


def attach(policies: str) -> None:
    command = ["vault", "write", "identity/group/name/staff", f"policies={policies}"]
    subprocess.run(command, check=True, capture_output=True, timeout=60)


def restored_policy_is_reported(estate: Estate) -> bool:
    """Another outside change keeps the revoking apply from recording the group."""
    estate.configure(size=2)
    estate.plumb.succeed("apply", "-auto-approve")
    estate.configure(size=1)
    estate.plumb.succeed("plan", "-out=saved")
    attach("team-0,team-1,other")
    estate.plumb.succeed("apply", "saved")
    attach("team-0,team-1")
    is_reported = GROUP in estate.findings()
    attach("team-0")
    return is_reported
