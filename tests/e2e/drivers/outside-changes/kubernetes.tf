resource "kubernetes_job_v1" "migrate" {
  count = local.copies
  metadata {
    name      = "migrate-${count.index}"
    namespace = var.scope
  }
  spec {
    template {
      metadata {}
      spec {
        restart_policy = "Never"
        container {
          name  = "migrate"
          image = "shop.invalid/migrate:1"
        }
      }
    }
  }
  timeouts { create = "5m" }
}

resource "kubernetes_deployment_v1" "web" {
  count = local.copies
  # The cluster has no nodes, so no rollout ends.
  wait_for_rollout = false
  metadata {
    name      = "web-${count.index}"
    namespace = var.scope
  }
  spec {
    selector { match_labels = { app = "web-${count.index}" } }
    template {
      metadata { labels = { app = "web-${count.index}" } }
      spec {
        container {
          name  = "app"
          image = "shop.invalid/app:${var.releases[count.index]}"
        }
      }
    }
  }
}

resource "kubernetes_service_v1" "web" {
  count                  = local.copies
  wait_for_load_balancer = false
  metadata {
    name      = "web-${count.index}"
    namespace = var.scope
  }
  spec {
    selector = { app = "web-${count.index}" }
    port {
      name = "http"
      port = 80
    }
  }
}

resource "kubernetes_network_policy_v1" "web" {
  count = local.copies
  metadata {
    name      = "web-${count.index}"
    namespace = var.scope
  }
  spec {
    policy_types = ["Ingress", "Egress"]
    pod_selector {}
    dynamic "ingress" {
      for_each = range(count.index % 2)
      content {
        ports { port = 80 }
      }
    }
  }
}

resource "kubernetes_role_v1" "reader" {
  count = local.copies
  metadata {
    name      = "reader-${count.index}"
    namespace = var.scope
    labels    = { release = var.releases[count.index] }
  }
  rule {
    api_groups = [""]
    resources  = ["pods"]
    verbs      = ["get"]
  }
}

# No release updates it, because Terraform fails to update a manifest from a stale read.
resource "kubernetes_manifest" "deployment" {
  count = local.copies
  manifest = {
    apiVersion = "apps/v1"
    kind       = "Deployment"
    metadata   = { name = "api-${count.index}", namespace = var.scope }
    spec = {
      selector = { matchLabels = { app = "api-${count.index}" } }
      template = {
        metadata = { labels = { app = "api-${count.index}" } }
        spec     = { containers = [{ name = "app", image = "shop.invalid/api:1" }] }
      }
    }
  }
  field_manager { force_conflicts = true }
}

resource "kubernetes_manifest" "policy" {
  count = 2 * local.copies
  manifest = {
    apiVersion = "networking.k8s.io/v1"
    kind       = "NetworkPolicy"
    metadata   = { name = "api-${count.index}", namespace = var.scope }
    spec       = { podSelector = {}, policyTypes = ["Ingress", "Egress"] }
  }
  field_manager { force_conflicts = true }
}

# Each names other objects, which makes them its parents.
resource "kubernetes_config_map_v1" "client" {
  for_each = local.children
  metadata {
    name      = "client-${each.key}"
    namespace = var.scope
  }
  data = {
    deployment = kubernetes_deployment_v1.web[each.value].metadata[0].name
    service    = kubernetes_service_v1.web[each.value].metadata[0].name
    policy     = kubernetes_manifest.policy[each.value].manifest.metadata.name
  }
}

resource "kubernetes_config_map_v1" "unrelated" {
  metadata {
    name      = "unrelated"
    namespace = var.scope
  }
  data = { number = var.unrelated }
}
