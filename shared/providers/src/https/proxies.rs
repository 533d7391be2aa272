use http::{HeaderValue, Uri};
use reqwest::ClientBuilder;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use url::Url;

/// The proxy settings from the environment. The default is no proxy.
#[derive(Clone, Debug, Default)]
pub struct Proxies {
    https: Option<ParsedProxy>,
    http: Option<ParsedProxy>,
    not: Arc<[Exception]>,
}

/// A proxy, or why it cannot be used.
type ParsedProxy = Result<Proxy, Arc<str>>;

/// A proxy for HTTP.
#[derive(Clone)]
pub(super) struct Proxy {
    /// The proxy's scheme, host and port.
    pub(super) address: Uri,
    /// The credentials to send to the proxy.
    authorization: Option<HeaderValue>,
    /// The address with the user name and password, which must never be shown.
    url: Uri,
}

/// An entry of `NO_PROXY`: hosts that are reached directly.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Exception {
    All,
    Network {
        address: IpAddr,
        prefix: u32,
    },
    Address {
        address: IpAddr,
        port: Option<u16>,
    },
    /// Matches all hosts that end in `suffix`, which starts with a dot, and the domain itself if
    /// `itself` is set.
    Domain {
        suffix: String,
        itself: bool,
        port: Option<u16>,
    },
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.address)
    }
}

impl Proxies {
    /// The variables that [`Proxies::of_environment`] reads.
    pub const VARIABLES: [&'static str; 6] =
        ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "NO_PROXY", "no_proxy"];

    /// Reads `HTTPS_PROXY` for `https:` URLs, `HTTP_PROXY` for `http:` URLs, and `NO_PROXY` for
    /// hosts to reach directly, or their lower-case forms. This machine is always reached directly.
    /// An invalid proxy is an error only once it would be used.
    pub fn of_environment(variable: impl Fn(&str) -> Option<String>) -> Proxies {
        let setting = |name: &str| {
            let spellings = [name.to_owned(), name.to_lowercase()];
            spellings.iter().filter_map(|name| variable(name)).find(|value| !value.is_empty())
        };
        let no_proxy = setting("NO_PROXY").unwrap_or_default();
        let exceptions =
            no_proxy.split(',').filter_map(|entry| parse_exception(&entry.trim().to_lowercase()));
        Proxies {
            https: setting("HTTPS_PROXY").map(|text| proxy("HTTPS_PROXY", text.trim())),
            http: setting("HTTP_PROXY").map(|text| proxy("HTTP_PROXY", text.trim())),
            not: exceptions.collect(),
        }
    }

    /// The proxy to use for a URL, if any.
    ///
    /// # Errors
    /// If the variable that applies to the URL is invalid.
    pub(super) fn for_url(&self, address: &Uri) -> Result<Option<&Proxy>, &str> {
        let (configured, usual) = match address.scheme_str() {
            Some("https") => (&self.https, 443),
            _ => (&self.http, 80),
        };
        let (Some(configured), Some(host)) = (configured, address.host()) else { return Ok(None) };
        let port = address.port_u16().unwrap_or(usual);
        if self.excepts(&host.to_lowercase(), port) {
            return Ok(None);
        }
        configured.as_ref().map(Some).map_err(|reason| &**reason)
    }

    /// The URL of the proxy for an address, for other HTTP clients. It includes the proxy's
    /// password, so do not show it.
    ///
    /// # Errors
    /// If the variable that applies to the address is invalid.
    pub fn url_for(&self, address: &Uri) -> Result<Option<Uri>, String> {
        Ok(self.for_url(address)?.map(|proxy| proxy.url.clone()))
    }

    /// Makes a client use the proxies that [`Proxies::for_url`] chooses, and no others. reqwest's
    /// own rules for `NO_PROXY` differ from Terraform's.
    pub(super) fn configure(&self, builder: ClientBuilder) -> ClientBuilder {
        let mut builder = builder.no_proxy();
        for (scheme, configured) in [("https", &self.https), ("http", &self.http)] {
            let Some(Ok(proxy)) = configured else { continue };
            let proxies = self.clone();
            let mut rule = reqwest::Proxy::custom(move |url| {
                if url.scheme() != scheme {
                    return None;
                }
                let uri: Uri = url.as_str().parse().ok()?;
                Some(proxies.for_url(&uri).ok()??.address.to_string())
            });
            if let Some(authorization) = &proxy.authorization {
                rule = rule.custom_http_auth(authorization.clone());
            }
            builder = builder.proxy(rule);
        }
        builder
    }

    fn excepts(&self, host: &str, port: u16) -> bool {
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        let address: Option<IpAddr> = bare.parse().ok();
        let is_local = bare == "localhost" || address.is_some_and(|address| address.is_loopback());
        let at = |listed: Option<u16>| listed.is_none_or(|listed| listed == port);
        is_local
            || self.not.iter().any(|exception| match exception {
                Exception::All => true,
                Exception::Network { address: network, prefix } => {
                    address.is_some_and(|address| is_within(address, *network, *prefix))
                }
                Exception::Address { address: other, port } => address == Some(*other) && at(*port),
                Exception::Domain { suffix, itself, port } => {
                    let below = bare.ends_with(suffix) || (*itself && bare == &suffix[1..]);
                    address.is_none() && below && at(*port)
                }
            })
    }
}

fn is_within(address: IpAddr, network: IpAddr, prefix: u32) -> bool {
    match (address, network) {
        (IpAddr::V4(address), IpAddr::V4(network)) => {
            let differs = address.to_bits() ^ network.to_bits();
            differs.checked_shr(32 - prefix).unwrap_or(0) == 0
        }
        (IpAddr::V6(address), IpAddr::V6(network)) => {
            let differs = address.to_bits() ^ network.to_bits();
            differs.checked_shr(128 - prefix).unwrap_or(0) == 0
        }
        _ => false,
    }
}

/// Parses a lower-case entry of `NO_PROXY`. Returns `None` if it is empty or invalid.
fn parse_exception(entry: &str) -> Option<Exception> {
    if entry == "*" {
        return Some(Exception::All);
    }
    if let Some((address, prefix)) = entry.split_once('/') {
        let address = address.parse::<IpAddr>().ok()?;
        let prefix = prefix.parse::<u32>().ok()?;
        let longest = if address.is_ipv4() { 32 } else { 128 };
        return (prefix <= longest).then_some(Exception::Network { address, prefix });
    }
    let bare = |host: &str| {
        let inner = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        inner.unwrap_or(host).parse::<IpAddr>().ok()
    };
    if let Some(address) = bare(entry) {
        return Some(Exception::Address { address, port: None });
    }
    let (host, port) = match entry.rsplit_once(':') {
        Some((host, port)) => (host, Some(port.parse().ok()?)),
        None => (entry, None),
    };
    if let Some(address) = bare(host) {
        return Some(Exception::Address { address, port });
    }
    let domain = host.strip_prefix('*').filter(|rest| rest.starts_with('.')).unwrap_or(host);
    match domain.strip_prefix('.') {
        None if domain.is_empty() => None,
        None => Some(Exception::Domain { suffix: format!(".{domain}"), itself: true, port }),
        Some(_) => Some(Exception::Domain { suffix: domain.to_owned(), itself: false, port }),
    }
}

/// Parses a proxy's URL. The default scheme is HTTP.
fn proxy(variable: &str, text: &str) -> ParsedProxy {
    let refused = |reason: &str| {
        Arc::from(format!(
            "invalid proxy in the environment variable {variable}: {reason}; set it to a URL such as http://proxy.example.com:3128, or unset it"
        ))
    };
    let with_scheme = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
    let url: Url = with_scheme.parse().map_err(|_| refused("it is not a valid URL"))?;
    if !matches!(url.scheme(), "http" | "https") {
        return Err(refused(&format!("{} proxies are not supported", url.scheme())));
    }
    let (Some(host), Some(port)) = (url.host_str(), url.port_or_known_default()) else {
        return Err(refused("the URL has no host"));
    };
    let address = format!("{}://{host}:{port}/", url.scheme());
    let address: Uri = address.parse().map_err(|_| refused("it is not a valid URL"))?;
    let full_url = url.as_str().parse().map_err(|_| refused("it is not a valid URL"))?;
    Ok(Proxy { address, authorization: super::basic(&url), url: full_url })
}

#[cfg(test)]
mod tests {
    use super::Proxies;

    fn proxies(https: &str, not: &str) -> Proxies {
        Proxies::of_environment(|name| match name {
            "https_proxy" => Some(https.to_owned()),
            "HTTP_PROXY" => Some("plain.example".to_owned()),
            "NO_PROXY" => Some(not.to_owned()),
            _ => None,
        })
    }

    fn leads(proxies: &Proxies, address: &str) -> String {
        match proxies.for_url(&address.parse().unwrap()) {
            Ok(Some(proxy)) => proxy.address.to_string(),
            Ok(None) => "nothing".to_owned(),
            Err(reason) => reason.to_owned(),
        }
    }

    #[test]
    fn each_scheme_has_its_own() {
        let proxies = proxies("https://me:p%40ss@proxy.example", "");
        assert_eq!(leads(&proxies, "https://a.example/"), "https://proxy.example:443/");
        assert_eq!(leads(&proxies, "http://a.example/"), "http://plain.example:80/");
        let proxy = proxies.for_url(&"https://a.example/".parse().unwrap()).unwrap().unwrap();
        assert_eq!(proxy.authorization.as_ref().unwrap(), "Basic bWU6cEBzcw==");
        assert!(!format!("{proxies:?}").contains("ss"));
        assert_eq!(leads(&Proxies::default(), "https://a.example/"), "nothing");
    }

    #[test]
    fn this_machine_is_reached_without() {
        let proxies = proxies("proxy:1", "");
        for local_host in ["localhost", "127.0.0.1", "127.9.9.9", "[::1]", "LOCALHOST:8443"] {
            assert_eq!(
                leads(&proxies, &format!("https://{local_host}/")),
                "nothing",
                "{local_host}"
            );
        }
    }

    #[test]
    fn hosts_that_are_reached_without() {
        for (not, host, without) in [
            ("*", "a.example", true),
            ("a.example", "a.example", true),
            ("A.example", "b.A.EXAMPLE", true),
            ("a.example", "ba.example", false),
            (".a.example", "a.example", false),
            (".a.example", "b.a.example", true),
            ("*.a.example", "b.a.example", true),
            ("*.a.example", "a.example", false),
            ("a.example:443", "a.example", true),
            ("a.example:8443", "a.example", false),
            ("a.example:8443", "a.example:8443", true),
            ("b.example, ,a.example ", "a.example", true),
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.0.0.0/8", "11.1.2.3", false),
            ("0.0.0.0/0", "11.1.2.3", true),
            ("10.1.2.3/32", "10.1.2.4", false),
            ("10.1.2.3", "10.1.2.3:8443", true),
            ("10.1.2.3:443", "10.1.2.3:8443", false),
            ("fd00::/8", "[fd12::1]", true),
            ("[fd12::1]:443", "[fd12::1]", true),
            ("fd12::1", "[fd12::2]", false),
            ("10.0.0.0/33", "10.0.0.1", false),
            ("2.3", "10.1.2.3", false),
            (":443", "a.example", false),
        ] {
            let expected = if without { "nothing" } else { "http://proxy:1/" };
            assert_eq!(
                leads(&proxies("proxy:1", not), &format!("https://{host}/")),
                expected,
                "{not} {host}"
            );
        }
    }

    #[test]
    fn what_cannot_be_used_is_refused_by_name() {
        for (text, words) in [
            ("socks5://proxy:1080", "socks5 proxies are not supported"),
            ("http://", "it is not a valid URL"),
            ("http://me:canary@pro xy", "it is not a valid URL"),
        ] {
            let message = leads(&proxies(text, ""), "https://a.example/");
            assert!(message.contains("HTTPS_PROXY") && message.contains(words), "{message}");
            assert!(!message.contains("canary"), "{message}");
            assert_eq!(leads(&proxies(text, "a.example"), "https://a.example/"), "nothing");
        }
    }
}
