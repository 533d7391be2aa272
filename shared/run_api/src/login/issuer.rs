//! The OpenID Connect client: discovery, the authorization code flow, and ID token verification.

use super::Attempt;
use super::claims::Claims;
use crate::login_error::LoginError;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, USER_AGENT};
use http::{HeaderValue, Request, StatusCode};
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use oauth2::basic::{
    BasicErrorResponse, BasicRevocationErrorResponse, BasicTokenIntrospectionResponse,
    BasicTokenType,
};
use oauth2::{
    AsyncHttpClient, AuthType, AuthUrl, AuthorizationCode, ClientId, ClientSecret, CsrfToken,
    ExtraTokenFields, HttpRequest, HttpResponse, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl,
    RequestTokenError, Scope, StandardRevocableToken, StandardTokenResponse, TokenResponse,
    TokenUrl,
};
use project_settings::secrets::Secret;
use providers::https::{Https, HttpsError};
use run_model::deployment::{LoginTable, is_protected};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::pin::Pin;

const MAX_RESPONSE_BYTES: u64 = 1 << 20;
/// Seconds by which the issuer's clock may differ from ours.
const CLOCK_SKEW: f64 = 60.0;

type Client = oauth2::Client<
    BasicErrorResponse,
    StandardTokenResponse<IdTokenField, BasicTokenType>,
    BasicTokenIntrospectionResponse,
    StandardRevocableToken,
    BasicRevocationErrorResponse,
>;

#[derive(Debug, Serialize, Deserialize)]
struct IdTokenField {
    id_token: String,
}

impl ExtraTokenFields for IdTokenField {}

/// The discovery document.
#[derive(Deserialize)]
struct Metadata {
    issuer: String,
    authorization_endpoint: AuthUrl,
    token_endpoint: TokenUrl,
    jwks_uri: String,
    userinfo_endpoint: Option<String>,
    #[serde(default)]
    token_endpoint_auth_methods_supported: Vec<String>,
}

/// Keys are parsed one by one, so that one of an unknown kind does not hide the others.
#[derive(Deserialize)]
struct KeySet {
    keys: Vec<Value>,
}

/// An issuer whose endpoints are known.
pub(super) struct Issuer<'a> {
    settings: &'a LoginTable,
    transport: Transport<'a>,
    metadata: Metadata,
    callback: RedirectUrl,
}

impl<'a> Issuer<'a> {
    pub(super) async fn discover(
        settings: &'a LoginTable,
        https: &'a dyn Https,
        callback: String,
    ) -> Result<Issuer<'a>, LoginError> {
        let callback = RedirectUrl::new(callback).map_err(|error| {
            LoginError::Settings(format!("the address is not a URL ({error}); set login.address"))
        })?;
        let transport = Transport(https);
        let root = settings.issuer.trim_end_matches('/');
        let metadata: Metadata =
            transport.get(&format!("{root}/.well-known/openid-configuration")).await?;
        if metadata.issuer != settings.issuer {
            return Err(LoginError::Settings(format!(
                "the issuer calls itself {:?}; set login.issuer to exactly that",
                metadata.issuer
            )));
        }
        // The HTTPS client checks the other endpoints, but this one is only passed to the browser.
        if !is_protected(metadata.authorization_endpoint.url()) {
            return Err(LoginError::Issuer("has an authorization endpoint without TLS".into()));
        }
        Ok(Issuer { settings, transport, metadata, callback })
    }

    fn client(&self) -> Client {
        Client::new(ClientId::new(self.settings.client_id.clone()))
            .set_redirect_uri(self.callback.clone())
    }

    /// The issuer's login page for an attempt.
    pub(super) fn authorization_url(&self, attempt: &Attempt) -> String {
        let verifier = PkceCodeVerifier::new(attempt.verifier.clone());
        let scopes = self.settings.scopes.iter().filter(|scope| *scope != "openid").cloned();
        let (url, _) = self
            .client()
            .set_auth_uri(self.metadata.authorization_endpoint.clone())
            .authorize_url(|| CsrfToken::new(attempt.state.clone()))
            .add_scope(Scope::new("openid".to_owned()))
            .add_scopes(scopes.map(Scope::new))
            .add_extra_param("nonce", attempt.nonce.clone())
            .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier))
            .url();
        url.into()
    }

    /// Exchanges an authorization code for the verified claims of an ID token, and an access token.
    pub(super) async fn redeem(
        &self,
        code: &str,
        attempt: &Attempt,
        client_secret: Option<Secret>,
        now: i64,
    ) -> Result<(Claims, Secret), LoginError> {
        let (token, access_token) = self.exchange(code, attempt, client_secret).await?;
        let keys: KeySet = self.transport.get(&self.metadata.jwks_uri).await?;
        let claims = self.verify_signature(&token, keys).map_err(LoginError::InvalidToken)?;
        self.check_claims(&claims, attempt, now)
            .map_err(|problem| LoginError::InvalidToken(problem.to_owned()))?;
        Ok((claims, access_token))
    }

    /// The claims that the UserInfo endpoint has about the subject of an ID token. They are empty
    /// if there is no such endpoint, or if it refuses the access token, as it does at issuers that
    /// reserve their tokens for other APIs.
    pub(super) async fn user_info(
        &self,
        id_token: &Claims,
        access_token: &Secret,
    ) -> Result<Claims, LoginError> {
        let Some(url) = &self.metadata.userinfo_endpoint else { return Ok(Claims::new()) };
        let invalid = || LoginError::Issuer("has an invalid UserInfo URL or access token".into());
        let mut bearer = HeaderValue::from_str(&format!("Bearer {}", access_token.expose()))
            .map_err(|_| invalid())?;
        bearer.set_sensitive(true);
        let request = Request::get(url).header(ACCEPT, "application/json");
        let request = request.header(AUTHORIZATION, bearer).body(Bytes::new());
        let response = self
            .transport
            .send(request.map_err(|_| invalid())?)
            .await
            .map_err(|error| no_response(&error))?;
        let status = response.status();
        if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
            return Err(LoginError::Issuer(format!("returned {status} for {url}")));
        }
        if !status.is_success() {
            return Ok(Claims::new());
        }
        match serde_json::from_slice::<Claims>(response.body()) {
            Ok(claims) if claims.get("sub") == id_token.get("sub") => Ok(claims),
            Ok(_) => Err(LoginError::InvalidToken("UserInfo names another subject".to_owned())),
            Err(_) => Ok(Claims::new()),
        }
    }

    async fn exchange(
        &self,
        code: &str,
        attempt: &Attempt,
        client_secret: Option<Secret>,
    ) -> Result<(String, Secret), LoginError> {
        let mut client = self.client().set_token_uri(self.metadata.token_endpoint.clone());
        if let Some(secret) = client_secret {
            client = client.set_client_secret(ClientSecret::new(secret.expose().to_owned()));
        }
        let methods = &self.metadata.token_endpoint_auth_methods_supported;
        if !methods.is_empty() && !methods.iter().any(|method| method == "client_secret_basic") {
            client = client.set_auth_type(AuthType::RequestBody);
        }
        let response = client
            .exchange_code(AuthorizationCode::new(code.to_owned()))
            .set_pkce_verifier(PkceCodeVerifier::new(attempt.verifier.clone()))
            .request_async(&self.transport)
            .await;
        match response {
            Ok(response) => Ok((
                response.extra_fields().id_token.clone(),
                Secret::new(response.access_token().secret().clone()),
            )),
            Err(RequestTokenError::ServerResponse(error)) => Err(refusal(error.error().as_ref())),
            Err(RequestTokenError::Request(error)) => Err(no_response(&error)),
            // The details would quote the response, which may hold tokens.
            Err(RequestTokenError::Parse(..) | RequestTokenError::Other(_)) => {
                Err(LoginError::Issuer("returned no ID token".to_owned()))
            }
        }
    }

    /// Checks the signature, the issuer and the audience.
    fn verify_signature(&self, token: &str, keys: KeySet) -> Result<Claims, String> {
        let header = jsonwebtoken::decode_header(token)
            .map_err(|_| "it is not a JWT with a supported signature".to_owned())?;
        if matches!(header.alg, Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512) {
            return Err("it is signed with a shared secret instead of a published key".to_owned());
        }
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&[&self.settings.issuer]);
        validation.set_audience(&[&self.settings.client_id]);
        validation.set_required_spec_claims(&["iss", "aud", "sub"]);
        // The library would read the system's clock. `check_claims` uses ours.
        validation.validate_exp = false;
        let candidates =
            keys.keys.into_iter().filter_map(|key| serde_json::from_value::<Jwk>(key).ok()).filter(
                |key| {
                    key.common.public_key_use != Some(PublicKeyUse::Encryption)
                        && (header.kid.is_none() || key.common.key_id == header.kid)
                },
            );
        let mut problem = "the issuer does not publish its key".to_owned();
        for key in candidates {
            let key = DecodingKey::from_jwk(&key);
            match key.and_then(|key| jsonwebtoken::decode(token, &key, &validation)) {
                Ok(verified) => return Ok(verified.claims),
                Err(error) => problem = format!("verification failed ({error})"),
            }
        }
        Err(problem)
    }

    fn check_claims(
        &self,
        claims: &Claims,
        attempt: &Attempt,
        now: i64,
    ) -> Result<(), &'static str> {
        let text = |name: &str| claims.get(name).and_then(Value::as_str);
        let time = |name: &str| claims.get(name).and_then(Value::as_f64);
        let now = now as f64;
        if time("exp").is_none_or(|expires| expires + CLOCK_SKEW <= now) {
            return Err("it has expired");
        }
        if time("nbf").is_some_and(|starts| starts - CLOCK_SKEW > now) {
            return Err("it is not valid yet");
        }
        if text("nonce") != Some(attempt.nonce.as_str()) {
            return Err("its nonce belongs to another login");
        }
        let audiences = claims.get("aud").and_then(Value::as_array).map_or(1, Vec::len);
        match text("azp") {
            Some(party) if party == self.settings.client_id => Ok(()),
            None if audiences == 1 => Ok(()),
            _ => Err("it was issued to another client"),
        }
    }
}

/// A refusal with an OAuth error code. Other text is dropped, because anyone can put it into a
/// link.
pub(super) fn refusal(code: &str) -> LoginError {
    let is_code =
        code.len() <= 64 && code.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'_');
    LoginError::Refused(if is_code { code } else { "unknown error" }.to_owned())
}

fn no_response(error: &HttpsError) -> LoginError {
    LoginError::Issuer(format!("did not respond ({error})"))
}

/// Sends the issuer's requests through our HTTPS client, which does not follow the redirect of a
/// POST.
struct Transport<'a>(&'a dyn Https);

impl Transport<'_> {
    async fn send(&self, mut request: Request<Bytes>) -> Result<HttpResponse, HttpsError> {
        request.headers_mut().insert(USER_AGENT, HeaderValue::from_static("plumbline"));
        Ok(self.0.send(request, MAX_RESPONSE_BYTES).await?.map(Vec::from))
    }

    async fn get<T: DeserializeOwned>(&self, url: &str) -> Result<T, LoginError> {
        let request = Request::get(url)
            .header(ACCEPT, "application/json")
            .body(Bytes::new())
            .map_err(|_| LoginError::Issuer(format!("names the invalid URL {url:?}")))?;
        let response = self.send(request).await.map_err(|error| no_response(&error))?;
        if !response.status().is_success() {
            return Err(LoginError::Issuer(format!("returned {} for {url}", response.status())));
        }
        serde_json::from_slice(response.body()).map_err(|error| {
            LoginError::Issuer(format!("returned an unexpected response for {url} ({error})"))
        })
    }
}

impl<'c> AsyncHttpClient<'c> for Transport<'_> {
    type Error = HttpsError;
    type Future = Pin<Box<dyn Future<Output = Result<HttpResponse, HttpsError>> + Send + 'c>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(self.send(request.map(Bytes::from)))
    }
}
