"""Compares whole lives of generated configurations under plumb and Terraform."""

from .search import main

__all__ = ["main"]
