//! The `[login]` table: browser login with an OpenID Connect issuer.

use project_settings::duration::Seconds;
use schemars::JsonSchema;
use serde::Deserialize;
use url::Url;

/// How people log in with a browser.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LoginTable {
    /// The issuer, exactly as the `iss` claim of its tokens names it.
    pub issuer: String,
    /// The deployment's OAuth client ID at the issuer.
    pub client_id: String,
    /// The name of the secret that holds the client secret. A public client has none.
    pub client_secret: Option<String>,
    /// The name of the secret that signs cookies: at least 32 random characters.
    pub session_secret: String,
    /// The address that browsers use. Required on AWS: the stack's output `Pages`, or a domain in
    /// front of it. `plumb serve` defaults to its own.
    pub address: Option<String>,
    /// Scopes to request in addition to `openid`.
    #[serde(default)]
    pub scopes: Vec<String>,
    /// The claim that lists a person's groups, in the ID token or else from UserInfo.
    #[serde(default = "default_groups_claim")]
    pub groups_claim: String,
    /// The claims that hold a person's logins and commit addresses at the repository hosts.
    #[serde(default)]
    pub git_login_claims: Vec<String>,
    /// How long a session lasts.
    #[serde(default = "default_session_lifetime")]
    pub session_lifetime: Seconds,
}

fn default_groups_claim() -> String {
    "groups".to_owned()
}

fn default_session_lifetime() -> Seconds {
    Seconds(8 * 60 * 60)
}

impl LoginTable {
    pub fn check(&self) -> Result<(), String> {
        let urls = [("issuer", Some(&self.issuer)), ("address", self.address.as_ref())];
        for (key, text) in urls {
            let Some(text) = text else { continue };
            let is_plain = |url: &Url| url.query().is_none() && url.fragment().is_none();
            let is_valid = text.bytes().all(|byte| byte.is_ascii_graphic())
                && Url::parse(text).is_ok_and(|url| is_plain(&url) && is_protected(&url));
            if !is_valid {
                return Err(format!(
                    "`{key}` is {text:?}; set it to an https:// URL without a query or fragment \
                     (http:// works only for localhost)"
                ));
            }
        }
        Ok(())
    }
}

/// Whether traffic to a URL is encrypted or stays on this machine.
pub fn is_protected(url: &Url) -> bool {
    let is_loopback = matches!(url.host_str(), Some("127.0.0.1" | "localhost" | "[::1]"));
    url.scheme() == "https" || (url.scheme() == "http" && is_loopback)
}
