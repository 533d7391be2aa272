"""Searches for differences between plumb and Terraform. See tests/e2e/differential."""
