//! Authentication as a GitHub App.

use project_settings::secrets::Secret;
use serde_json::json;

/// Seconds by which GitHub's clock may be behind ours.
const SKEW: i64 = 60;
/// The token's lifetime in seconds. GitHub allows at most ten minutes.
const LIFETIME: i64 = 5 * 60;

/// Signs a JWT for the app. `None` if the key is not an RSA key in PEM format.
pub(super) fn web_token(app: u64, private_key: &Secret, now: i64) -> Option<Secret> {
    let claims = json!({"iss": app, "iat": now - SKEW, "exp": now + LIFETIME});
    backends::web_token::sign(&claims, private_key.expose(), None)
}
