//! The advice for an estate whose configuration is gone.

use values::remedy::Remedy;

/// The steps that retire an estate which has objects.
pub fn advice() -> String {
    let submit = Remedy::Submit;
    format!(
        "To retire the estate, first destroy its objects from a commit of its branch that still \
         has its files: `{submit} -destroy -apply COMMIT`. Then remove it from plumb.toml; if \
         that pull request is already open, comment `plumb plan` on it. Last, remove the estate \
         from deployment.toml. To keep its objects instead, remove it from deployment.toml first, \
         and then push a new commit."
    )
}
