//! The location of a store's Secrets, for messages and suggested commands.

use std::fmt;

/// A namespace of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "some names need no comment")]
pub struct Place {
    /// The address of the API server.
    pub server: String,
    /// The kubeconfig context that reaches the server, or `None` inside the cluster.
    pub context: Option<String>,
    pub namespace: String,
}

impl Place {
    /// The start of a `kubectl` command for this namespace.
    #[must_use]
    pub fn kubectl(&self) -> String {
        format!("{} -n {}", self.kubectl_of_cluster(), self.namespace)
    }

    /// The start of a `kubectl` command for this cluster.
    #[must_use]
    pub fn kubectl_of_cluster(&self) -> String {
        match &self.context {
            Some(context) => format!("kubectl --context {}", Self::word(context)),
            None => "kubectl".to_owned(),
        }
    }

    /// Quotes `text` for a POSIX shell if necessary.
    pub(super) fn word(text: &str) -> String {
        if is_plain(text) { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
    }
}

fn is_plain(word: &str) -> bool {
    let inside = |byte: u8| byte.is_ascii_alphanumeric() || b"-_./:@".contains(&byte);
    !word.is_empty() && word.bytes().all(inside)
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "namespace {} of {}", self.namespace, self.server)
    }
}
