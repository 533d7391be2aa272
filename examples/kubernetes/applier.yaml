# Who applies the estate "production": writes the records of that estate, and reads what the contract looks at.
# Replace the namespace "infrastructure", the estate "production" and the service account by your own.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: plumbline-applier
  namespace: infrastructure
rules:
  - apiGroups: [""]
    resources: ["secrets"]
    verbs: ["get", "list", "create", "update", "delete"]
  - apiGroups: [""]
    resources: ["namespaces"]
    resourceNames: ["infrastructure"]
    verbs: ["get"]
  # What the admission policy asks for: one name for each estate that is applied, and one for the index of owners.
  - apiGroups: ["plumbline.dev"]
    resources: ["estates"]
    resourceNames: ["production", "plumbline-owners"]
    verbs: ["use"]
  # Whether everybody who is logged in may read the records.
  - apiGroups: ["authorization.k8s.io"]
    resources: ["localsubjectaccessreviews"]
    verbs: ["create"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: plumbline-applier
  namespace: infrastructure
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: plumbline-applier
subjects:
  - kind: ServiceAccount
    name: plumbline-applier
    namespace: infrastructure
---
# The admission policy belongs to the cluster, and so does the right to read it.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: plumbline-contract
rules:
  - apiGroups: ["admissionregistration.k8s.io"]
    resources: ["validatingadmissionpolicies", "validatingadmissionpolicybindings"]
    verbs: ["get", "list"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: plumbline-contract
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: plumbline-contract
subjects:
  - kind: ServiceAccount
    name: plumbline-applier
    namespace: infrastructure
---
# Where the control plane runs in Pods (kubeadm, kind, k3d): how the API server is started, which says whether
# Secrets are encrypted at rest. Managed clusters have no such Pods; leave this part out there.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: plumbline-contract
  namespace: kube-system
rules:
  - apiGroups: [""]
    resources: ["pods"]
    verbs: ["list"]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: plumbline-contract
  namespace: kube-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: plumbline-contract
subjects:
  - kind: ServiceAccount
    name: plumbline-applier
    namespace: infrastructure
