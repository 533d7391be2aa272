"""A seeded search for wrong drift findings and refused plans on real Kubernetes and Vault servers."""
