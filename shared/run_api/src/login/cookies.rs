//! Signed cookies that hold a value until it expires.

use crate::login_error::LoginError;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cookie::time::Duration;
use cookie::{Cookie, CookieJar, Key, SameSite};
use project_settings::secrets::Secret;
use run_model::deployment::LoginTable;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha512};

const MIN_SECRET_LENGTH: usize = 32;
/// Browsers drop larger cookies without an error.
const MAX_COOKIE_BYTES: usize = 4096;
/// The bytes that earlier attempts may take. API Gateway refuses a request with 10 KB of headers.
const ATTEMPT_BYTES: usize = 4096;

/// The cookies of a login.
#[derive(Clone, Copy)]
pub(super) enum CookieKind<'a> {
    /// A login in progress, by its `state`. Each has its own cookie, so that several tabs can log
    /// in at once.
    Attempt(&'a str),
    /// A person who is logged in.
    Session,
}

/// A browser can ignore `Max-Age`, so the expiry is signed too.
#[derive(Serialize, Deserialize)]
struct Expiring<T> {
    expires: i64,
    value: T,
}

/// Signs and verifies the cookies of one request.
pub(super) struct SignedCookies<'a> {
    settings: &'a LoginTable,
    secret: Secret,
    is_https: bool,
    now: i64,
}

impl<'a> SignedCookies<'a> {
    pub(super) fn new(
        settings: &'a LoginTable,
        secret: Secret,
        address: &str,
        now: i64,
    ) -> Result<SignedCookies<'a>, LoginError> {
        if secret.expose().len() < MIN_SECRET_LENGTH {
            return Err(LoginError::Settings(format!(
                "the secret in login.session_secret is shorter than {MIN_SECRET_LENGTH} \
                 characters; replace it with the output of `openssl rand -hex 32`"
            )));
        }
        Ok(SignedCookies { settings, secret, is_https: !address.starts_with("http://"), now })
    }

    /// The value of a cookie in a `Cookie` header, if it is authentic and has not expired.
    pub(super) fn read<T: DeserializeOwned>(
        &self,
        kind: CookieKind<'_>,
        header: &str,
    ) -> Option<T> {
        let name = self.name(kind);
        let jar = CookieJar::new();
        let verifier = jar.signed(&self.key(kind));
        let cookie = Cookie::split_parse(header)
            .flatten()
            .filter(|cookie| cookie.name() == name)
            .find_map(|cookie| verifier.verify(cookie.into_owned()))?;
        let json = URL_SAFE_NO_PAD.decode(cookie.value()).ok()?;
        let Expiring { expires, value } = serde_json::from_slice(&json).ok()?;
        (self.now < expires).then_some(value)
    }

    /// The `Set-Cookie` header that stores a value for some seconds.
    pub(super) fn set<T: Serialize>(
        &self,
        kind: CookieKind<'_>,
        value: &T,
        seconds: i64,
    ) -> Result<String, LoginError> {
        let json = serde_json::to_vec(&Expiring { expires: self.now + seconds, value });
        let value = URL_SAFE_NO_PAD.encode(json.unwrap_or_default());
        let mut jar = CookieJar::new();
        jar.signed_mut(&self.key(kind)).add(self.cookie(kind, value, seconds));
        let header = jar.get(&self.name(kind)).map(Cookie::to_string);
        header.filter(|header| header.len() <= MAX_COOKIE_BYTES).ok_or(LoginError::SessionTooLarge)
    }

    /// The `Set-Cookie` header that removes a cookie.
    pub(super) fn remove(&self, kind: CookieKind<'_>) -> String {
        self.cookie(kind, String::new(), 0).to_string()
    }

    /// The `Set-Cookie` headers that remove the oldest attempts, if they take too much room.
    /// Browsers list cookies oldest first.
    pub(super) fn remove_excess_attempts(&self, header: &str) -> Vec<String> {
        let prefix = self.name(CookieKind::Attempt(""));
        let cookies: Vec<Cookie<'_>> = Cookie::split_parse(header).flatten().collect();
        let mut bytes = 0;
        let mut removals = Vec::new();
        for cookie in cookies.iter().rev() {
            let Some(state) = cookie.name().strip_prefix(&prefix) else { continue };
            bytes += cookie.name().len() + cookie.value().len();
            if bytes > ATTEMPT_BYTES {
                removals.push(self.remove(CookieKind::Attempt(state)));
            }
        }
        removals
    }

    /// `Lax`, because links from pull requests and the issuer's redirect come from other sites.
    fn cookie(&self, kind: CookieKind<'_>, value: String, seconds: i64) -> Cookie<'static> {
        Cookie::build((self.name(kind), value))
            .path("/")
            .http_only(true)
            .secure(self.is_https)
            .same_site(SameSite::Lax)
            .max_age(Duration::seconds(seconds))
            .build()
    }

    /// The `__Host-` prefix keeps other hosts of the same domain from setting the cookie.
    fn name(&self, kind: CookieKind<'_>) -> String {
        let prefix = if self.is_https { "__Host-" } else { "" };
        match kind {
            CookieKind::Attempt(state) => format!("{prefix}plumb-login-{state}"),
            CookieKind::Session => format!("{prefix}plumb-session"),
        }
    }

    /// The signature does not cover the name, so each kind has its own key. Another issuer or
    /// client ends all sessions.
    fn key(&self, kind: CookieKind<'_>) -> Key {
        let LoginTable { issuer, client_id, .. } = self.settings;
        let mut hash = Sha512::new();
        for part in [self.name(kind).as_str(), issuer, client_id, self.secret.expose()] {
            hash.update((part.len() as u64).to_be_bytes());
            hash.update(part);
        }
        Key::from(&hash.finalize())
    }
}
