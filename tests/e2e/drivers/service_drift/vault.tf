# Changing it updates a policy and a role.
variable "release" { default = 0 }
# The number of objects of the resources that have a count.
variable "size" { default = 1 }

resource "vault_mount" "secrets" {
  path = "shop"
  type = "kv"
}

resource "vault_kv_secret" "login" {
  path      = "${vault_mount.secrets.path}/login"
  data_json = jsonencode({ password = "first" })
}

resource "vault_mount" "transit" {
  path = "transit"
  type = "transit"
}

resource "vault_transit_secret_backend_key" "orders" {
  backend          = vault_mount.transit.path
  name             = "orders"
  deletion_allowed = true
}

resource "vault_policy" "team" {
  count  = var.size
  name   = "team-${count.index}"
  policy = "path \"shop/${var.release}\" { capabilities = [\"read\"] }"
}

resource "vault_auth_backend" "approle" {
  type = "approle"
}

resource "vault_approle_auth_backend_role" "app" {
  backend   = vault_auth_backend.approle.path
  role_name = "app"
  token_ttl = 600 + var.release
}

resource "vault_identity_group" "staff" {
  name                       = "staff"
  external_policies          = true
  external_member_entity_ids = true
}

resource "vault_identity_group_policies" "staff" {
  count     = var.size
  group_id  = vault_identity_group.staff.id
  exclusive = false
  policies  = [vault_policy.team[count.index].name]
}

resource "vault_identity_entity" "person" {
  count             = var.size
  name              = "person-${count.index}"
  external_policies = true
}

resource "vault_identity_entity_policies" "first" {
  count     = var.size
  entity_id = vault_identity_entity.person[0].id
  exclusive = false
  policies  = [vault_policy.team[count.index].name]
}

resource "vault_identity_group_member_entity_ids" "staff" {
  count             = var.size
  group_id          = vault_identity_group.staff.id
  exclusive         = false
  member_entity_ids = [vault_identity_entity.person[count.index].id]
}
