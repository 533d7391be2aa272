"""Compares short lives in generated surroundings: links, terminals, pipes and unusual folders."""

from .search import main

__all__ = ["main"]
