"""What scripts/deploy and scripts/accept share. It needs only Python's standard library, the AWS CLI and `plumb`."""
