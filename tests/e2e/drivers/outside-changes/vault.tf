resource "vault_mount" "secrets" {
  count       = local.copies
  path        = "${var.scope}-${count.index}"
  type        = "kv"
  description = "release ${var.releases[count.index]}"
}

resource "vault_kv_secret" "login" {
  for_each  = local.children
  path      = "${vault_mount.secrets[each.value].path}/${each.key}"
  data_json = jsonencode({ user = each.key })
}

resource "vault_auth_backend" "approle" {
  count = local.copies
  path  = "${var.scope}-${count.index}"
  type  = "approle"
}

resource "vault_approle_auth_backend_role" "app" {
  for_each  = local.children
  backend   = vault_auth_backend.approle[each.value].path
  role_name = each.key
  token_ttl = 600 + var.releases[each.value]
}

resource "vault_token_auth_backend_role" "ci" {
  count            = local.copies
  role_name        = "${var.scope}-${count.index}"
  allowed_policies = ["release-${var.releases[count.index]}"]
}

resource "vault_identity_group" "inline" {
  count    = local.copies
  name     = "${var.scope}-inline-${count.index}"
  policies = ["release-${var.releases[count.index]}"]
}

resource "vault_identity_group" "staff" {
  count                      = local.copies
  name                       = "${var.scope}-staff-${count.index}"
  metadata                   = { release = var.releases[count.index] }
  external_policies          = true
  external_member_entity_ids = true
}

resource "vault_identity_group_policies" "staff" {
  for_each  = local.children
  group_id  = vault_identity_group.staff[each.value].id
  exclusive = false
  policies  = ["policy-${each.key}"]
}

resource "vault_identity_entity" "person" {
  count             = local.copies
  name              = "${var.scope}-${count.index}"
  external_policies = true
}

resource "vault_identity_entity_policies" "person" {
  for_each  = local.children
  entity_id = vault_identity_entity.person[each.value].id
  exclusive = false
  policies  = ["policy-${each.key}"]
}

resource "vault_identity_group_member_entity_ids" "staff" {
  for_each          = local.children
  group_id          = vault_identity_group.staff[each.value].id
  exclusive         = false
  member_entity_ids = [vault_identity_entity.person[split("-", each.key)[1]].id]
}

resource "vault_policy" "unrelated" {
  name   = var.scope
  policy = "path \"shop/${var.unrelated}\" { capabilities = [\"read\"] }"
}
