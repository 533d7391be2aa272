//! Signs JSON web tokens, with which GitHub Apps and Google service accounts authenticate.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use project_settings::secrets::Secret;
use serde_json::{Value as Json, json};

/// Signs `claims` with RS256. `None` if the key is not an RSA key in PEM format.
pub fn sign(claims: &Json, private_key: &str, key_id: Option<&str>) -> Option<Secret> {
    // A key that was pasted into a form has spaces instead of line breaks.
    let encoded: String = private_key.split("-----").nth(2)?.split_whitespace().collect();
    let der = STANDARD.decode(encoded).ok()?;
    let key = RsaKeyPair::from_der(&der).or_else(|_| RsaKeyPair::from_pkcs8(&der)).ok()?;
    let mut header = json!({"alg": "RS256", "typ": "JWT"});
    if let Some(id) = key_id {
        header["kid"] = id.into();
    }
    let signed = [&header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let mut signature = vec![0; key.public_modulus_len()];
    // PKCS #1 padding does not use the random generator.
    key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), signed.as_bytes(), &mut signature).ok()?;
    Some(Secret::new(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature))))
}
