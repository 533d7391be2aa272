# Keeps one twin's objects apart from all others on the server.
variable "scope" { type = string }
# For each copy of the objects, the number of its children.
variable "children" { type = list(number) }
# For each copy, a number that updates it.
variable "releases" { type = list(number) }
# Updates the resource named "unrelated", which is never changed outside.
variable "unrelated" { type = number }

locals {
  copies = length(var.children)
  # The index of each child's parent, by the child's name.
  children = merge([
    for parent, number in var.children : { for child in range(number) : "${parent}-${child}" => parent }
  ]...)
}
