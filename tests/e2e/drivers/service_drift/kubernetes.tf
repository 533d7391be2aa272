# Changing it updates the workloads.
variable "release" { default = 0 }
# The number of objects of the resources that have a count.
variable "size" { default = 1 }

locals {
  namespace = kubernetes_namespace_v1.shop.metadata[0].name
  image     = "shop.invalid/app:${var.release}"
}

resource "kubernetes_namespace_v1" "shop" {
  metadata { name = "shop" }
}

resource "kubernetes_service_account_v1" "app" {
  metadata {
    name      = "app"
    namespace = local.namespace
  }
}

resource "kubernetes_config_map_v1" "settings" {
  count = var.size
  metadata {
    name      = "settings-${count.index}"
    namespace = local.namespace
  }
  data = { release = var.release }
}

resource "kubernetes_secret_v1" "login" {
  metadata {
    name      = "login"
    namespace = local.namespace
  }
  data = { password = "first" }
}

resource "kubernetes_role_v1" "reader" {
  metadata {
    name      = "reader"
    namespace = local.namespace
  }
  rule {
    api_groups = [""]
    resources  = ["pods"]
    verbs      = ["get"]
  }
}

resource "kubernetes_service_v1" "web" {
  metadata {
    name      = "web"
    namespace = local.namespace
  }
  spec {
    type     = "NodePort"
    selector = { app = "web" }
    port { port = 80 }
  }
}

# The cluster has no nodes, so no rollout ends.
resource "kubernetes_deployment_v1" "web" {
  wait_for_rollout = false
  metadata {
    name      = "web"
    namespace = local.namespace
  }
  spec {
    selector { match_labels = { app = "web" } }
    template {
      metadata { labels = { app = "web" } }
      spec {
        container {
          name  = "app"
          image = local.image
        }
      }
    }
  }
  # The provider would remove the annotation of `kubectl rollout restart`.
  lifecycle { ignore_changes = [spec[0].template[0].metadata[0].annotations] }
}

resource "kubernetes_stateful_set_v1" "queue" {
  wait_for_rollout = false
  metadata {
    name      = "queue"
    namespace = local.namespace
  }
  spec {
    service_name = "queue"
    selector { match_labels = { app = "queue" } }
    template {
      metadata { labels = { app = "queue" } }
      spec {
        container {
          name  = "app"
          image = local.image
        }
      }
    }
  }
  lifecycle { ignore_changes = [spec[0].template[0].metadata[0].annotations] }
}

resource "kubernetes_manifest" "workload" {
  for_each = { api = "Deployment", store = "StatefulSet" }
  manifest = {
    apiVersion = "apps/v1"
    kind       = each.value
    metadata   = { name = each.key, namespace = local.namespace }
    spec = {
      selector = { matchLabels = { app = each.key } }
      template = {
        metadata = { labels = { app = each.key } }
        spec     = { containers = [{ name = "app", image = local.image }] }
      }
    }
  }
  field_manager { force_conflicts = true }
}

resource "kubernetes_manifest" "worker" {
  computed_fields = ["metadata.annotations", "spec.replicas", "spec.minReadySeconds"]
  manifest = {
    apiVersion = "apps/v1"
    kind       = "Deployment"
    metadata   = { name = "worker", namespace = local.namespace }
    spec = {
      replicas = 1
      selector = { matchLabels = { app = "worker" } }
      template = {
        metadata = { labels = { app = "worker" } }
        spec     = { containers = [{ name = "app", image = local.image }] }
      }
    }
  }
  field_manager { force_conflicts = true }
}
