//! Fetches packages over HTTP: either an archive, or a page that points to the real address.

use super::address::PackageUrl;
use super::error::PackageError;
use super::rate_limit::is_rate_limited;
use bytes::Bytes;
use http::header::{AUTHORIZATION, USER_AGENT};
use http::{HeaderValue, Request, Response, StatusCode};
use providers::https::{AnsweredFrom, Https, Netrc, basic_of, retrying};
use url::Url;

/// The size limit of a page that names an address, in bytes.
const PAGE_LIMIT: u64 = 1 << 20;
const HEADER: &str = "x-terraform-get";

/// Downloads a URL into memory.
///
/// # Errors
/// If no response arrived, or it has an error status.
pub(super) async fn get(
    https: &dyn Https,
    netrc: &Netrc,
    url: &PackageUrl,
    limit: u64,
) -> Result<Bytes, PackageError> {
    get_with_token(https, netrc, url, None, limit).await
}

/// Like [`get`]. A `token` is sent as the `Authorization` header, instead of other credentials.
pub(super) async fn get_with_token(
    https: &dyn Https,
    netrc: &Netrc,
    url: &PackageUrl,
    token: Option<HeaderValue>,
    limit: u64,
) -> Result<Bytes, PackageError> {
    let mut request = request(url, netrc)?;
    if let Some(token) = token {
        request.headers_mut().insert(AUTHORIZATION, token);
    }
    let answer = retrying::download(https, request, limit).await?;
    granted(&answer)?;
    Ok(answer.into_body())
}

/// Like [`get`], but also reads the body of an error, which may be the only sign of a rate limit.
pub(super) async fn get_from_api(
    https: &dyn Https,
    netrc: &Netrc,
    url: &PackageUrl,
    limit: u64,
) -> Result<Bytes, PackageError> {
    let response = retrying::send(https, request(url, netrc)?, limit).await?;
    granted(&response)?;
    Ok(response.into_body())
}

/// Requests the real source address for a URL that is not an archive.
///
/// # Errors
/// If the server returns no address.
pub(super) async fn redirect_address(
    https: &dyn Https,
    netrc: &Netrc,
    url: &PackageUrl,
) -> Result<String, PackageError> {
    let mut url = url.clone();
    url.add("terraform-get", "1");
    let answer = retrying::send(https, request(&url, netrc)?, PAGE_LIMIT).await?;
    granted(&answer)?;
    let header = answer.headers().get(HEADER).and_then(|value| value.to_str().ok());
    let target = match header.filter(|value| !value.is_empty()) {
        Some(value) => value.to_owned(),
        None => {
            let page = String::from_utf8_lossy(answer.body());
            address_in_page(&page).ok_or(PackageError::NoSource)?
        }
    };
    if !(target.starts_with('/') || target.starts_with("./") || target.starts_with("../")) {
        return Ok(target);
    }
    let from = answer
        .extensions()
        .get::<AnsweredFrom>()
        .map(|from| from.0.clone())
        .or_else(|| url.without_user().parse().ok());
    let absolute = from.and_then(|from| from.join(&target).ok());
    Ok(absolute.ok_or(PackageError::NoSource)?.to_string())
}

/// Builds a request with the URL's credentials, or else those in `.netrc`.
fn request(url: &PackageUrl, netrc: &Netrc) -> Result<Request<Bytes>, PackageError> {
    let invalid = || PackageError::InvalidUrl { url: url.to_string() };
    let address: Url = url.without_user().parse().map_err(|_| invalid())?;
    let mut request = Request::get(address.as_str())
        .header(USER_AGENT, concat!("Plumbline/", env!("CARGO_PKG_VERSION")));
    if let Some((user, password)) = url.credentials().or_else(|| netrc.credentials(&address)) {
        let value = basic_of(&user, &password).ok_or_else(invalid)?;
        request = request.header(AUTHORIZATION, value);
    }
    request.body(Bytes::new()).map_err(|_| invalid())
}

fn granted(response: &Response<Bytes>) -> Result<(), PackageError> {
    match response.status() {
        status if status.is_success() => Ok(()),
        StatusCode::FORBIDDEN if is_rate_limited(response) => Err(PackageError::RateLimited),
        status => Err(PackageError::Status(status)),
    }
}

/// Finds the address in a page's `<meta name="terraform-get" content="…">` tag.
fn address_in_page(page: &str) -> Option<String> {
    let mut rest = page;
    loop {
        let (_, tag) = rest.split_once('<')?;
        if let Some(comment) = tag.strip_prefix("!--") {
            rest = comment.split_once("-->")?.1;
            continue;
        }
        let (name, after) =
            tag.split_at(tag.find(|c: char| c.is_whitespace() || "/>".contains(c))?);
        let ends_head = tag.starts_with("/head") || tag.starts_with("/HEAD");
        if name.eq_ignore_ascii_case("body") || ends_head {
            return None;
        }
        let (attributes, after) = attributes(after)?;
        rest = after;
        let value = |attribute_name: &str| {
            attributes
                .iter()
                .find(|(name, _)| name.eq_ignore_ascii_case(attribute_name))
                .map(|(_, value)| value.as_str())
        };
        if name.eq_ignore_ascii_case("meta")
            && value("name") == Some("terraform-get")
            && let Some(content) = value("content").filter(|content| !content.is_empty())
        {
            return Some(content.to_owned());
        }
    }
}

/// Parses a tag's attributes, and returns them with the text after the tag.
fn attributes(text: &str) -> Option<(Vec<(String, String)>, &str)> {
    let mut attributes = Vec::new();
    let mut rest = text;
    loop {
        rest = rest.trim_start_matches(|c: char| c.is_whitespace() || c == '/');
        if let Some(after) = rest.strip_prefix('>') {
            return Some((attributes, after));
        }
        let end = rest.find(|c: char| c.is_whitespace() || "=/>".contains(c))?;
        let (name, after) = rest.split_at(end);
        let Some(value) = after.trim_start().strip_prefix('=') else {
            if end == 0 {
                return None;
            }
            attributes.push((name.to_owned(), String::new()));
            rest = after;
            continue;
        };
        let value = value.trim_start();
        let (value, after) = match value.chars().next()? {
            quote @ ('"' | '\'') => value[1..].split_once(quote)?,
            _ => value.split_at(value.find(|c: char| c.is_whitespace() || c == '>')?),
        };
        let value = value.replace("&quot;", "\"").replace("&lt;", "<").replace("&gt;", ">");
        attributes.push((name.to_owned(), value.replace("&#38;", "&").replace("&amp;", "&")));
        rest = after;
    }
}
