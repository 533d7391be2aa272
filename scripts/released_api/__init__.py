"""The parts of scripts/list-released-api."""
