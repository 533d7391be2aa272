provider "test" {
  world = abspath("objects")
}

resource "test_group" "team" {
  count   = local.copies
  name    = "team-${count.index}"
  privacy = "secret-${var.releases[count.index]}"
  tier    = "premium"
  tags    = count.index % 2 == 0 ? { team = "shop" } : null
  topics  = count.index % 3 == 0 ? ["orders"] : null

  scaling { limit = 10 }

  dynamic "rule" {
    for_each = range(count.index % 3)
    content { port = 80 + rule.value }
  }
}

resource "test_member" "person" {
  for_each = local.children
  group_id = test_group.team[each.value].id
  name     = each.key
  role     = each.value % 2 == 0 ? "reader" : null
}

resource "test_thing" "unrelated" {
  name = "unrelated"
  size = var.unrelated
}
