//! Renews the OIDC token of a GitHub Actions job. It expires after minutes, and a command may
//! follow a run for hours.

use crate::environment::ProcessEnvironment;
use async_trait::async_trait;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use engine_model::environment::clock::Clock;
use hyper::header::{AUTHORIZATION, HeaderValue};
use hyper::{Request, Response};
use providers::https::{Https, HttpsError, shown};
use serde::Deserialize;
use std::sync::Arc;
use tokio::sync::Mutex;
use url::Url;

/// GitHub sets these in a job with the permission `id-token: write`.
const URL_VARIABLE: &str = "ACTIONS_ID_TOKEN_REQUEST_URL";
const CREDENTIAL_VARIABLE: &str = "ACTIONS_ID_TOKEN_REQUEST_TOKEN";
/// A token with fewer seconds left is renewed.
const RENEW_WITHIN: i64 = 60;
const MAX_RESPONSE_BYTES: u64 = 64 << 10;

/// The claims of a token. They are not verified here: the deployment does that.
#[derive(Deserialize)]
struct Claims {
    iss: String,
    sub: String,
    aud: String,
    exp: i64,
}

struct Token {
    header: HeaderValue,
    claims: Claims,
}

impl Token {
    fn parse(text: &str) -> Option<Token> {
        let claims = URL_SAFE_NO_PAD.decode(text.split('.').nth(1)?).ok()?;
        Some(Token { header: bearer(text)?, claims: serde_json::from_slice(&claims).ok()? })
    }
}

fn bearer(token: &str) -> Option<HeaderValue> {
    let mut header = HeaderValue::try_from(format!("Bearer {token}")).ok()?;
    header.set_sensitive(true);
    Some(header)
}

/// Sends requests with the job's current token.
struct Renewing {
    https: Arc<dyn Https>,
    clock: Arc<dyn Clock>,
    url: Url,
    credential: HeaderValue,
    /// `None` once it is known that the given token is not this job's.
    token: Mutex<Option<Token>>,
}

/// Makes `https` replace `token` before it expires, if this is a job that can ask for another.
/// Otherwise returns `https` itself.
pub(super) fn renewing(
    https: Arc<dyn Https>,
    token: &str,
    environment: &ProcessEnvironment,
    clock: Arc<dyn Clock>,
) -> Arc<dyn Https> {
    let url = environment.get(URL_VARIABLE).and_then(|url| Url::parse(url).ok());
    let credential = environment.get(CREDENTIAL_VARIABLE).and_then(bearer);
    let (Some(mut url), Some(credential), Some(token)) = (url, credential, Token::parse(token))
    else {
        return https;
    };
    url.query_pairs_mut().append_pair("audience", &token.claims.aud);
    Arc::new(Renewing { https, clock, url, credential, token: Mutex::new(Some(token)) })
}

impl Renewing {
    /// The header that replaces the request's own.
    async fn authorization(&self) -> Result<Option<HeaderValue>, HttpsError> {
        let mut token = self.token.lock().await;
        let seconds_left = |token: &Token| token.claims.exp.saturating_sub(self.clock.seconds());
        if let Some(old) = token.as_ref().filter(|old| seconds_left(old) < RENEW_WITHIN) {
            match self.request_token().await {
                Ok(new) => {
                    // A token from another issuer must not turn into the job's, which is another
                    // principal.
                    let is_same =
                        new.claims.iss == old.claims.iss && new.claims.sub == old.claims.sub;
                    *token = is_same.then_some(new);
                }
                Err(_) if seconds_left(old) > 0 => {}
                Err(error) => return Err(error),
            }
        }
        Ok(token.as_ref().map(|token| token.header.clone()))
    }

    async fn request_token(&self) -> Result<Token, HttpsError> {
        #[derive(Deserialize)]
        struct Issued {
            value: String,
        }
        let failed = |problem: &str| {
            let cause =
                format!("PLUMB_TOKEN has expired, and GitHub Actions did not renew it ({problem})");
            HttpsError::Unreachable(shown(&self.url), cause.into())
        };
        let request = Request::get(self.url.as_str()).header(AUTHORIZATION, &self.credential);
        let request = request.body(Bytes::new()).map_err(|_| failed("the URL is invalid"))?;
        let response = self.https.send(request, MAX_RESPONSE_BYTES).await?;
        let issued = serde_json::from_slice::<Issued>(response.body()).ok();
        let token = issued.and_then(|issued| Token::parse(&issued.value));
        token.ok_or_else(|| failed(&format!("{} without a token", response.status())))
    }
}

#[async_trait]
impl Https for Renewing {
    async fn send(
        &self,
        mut request: Request<Bytes>,
        limit: u64,
    ) -> Result<Response<Bytes>, HttpsError> {
        if let Some(header) = self.authorization().await? {
            request.headers_mut().insert(AUTHORIZATION, header);
        }
        self.https.send(request, limit).await
    }
}
