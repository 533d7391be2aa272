//! A server's certificate that is itself among the trusted ones.

use connections::{Trust, roots_in};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, date_time_ymd};
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::UnixTime;
use std::sync::Arc;
use std::time::Duration;

#[test]
fn a_trusted_self_signed_certificate_holds_only_for_its_key_names_and_dates() {
    for is_ca in [IsCa::Ca(BasicConstraints::Unconstrained), IsCa::NoCa] {
        let mut params = CertificateParams::new(["states.test".to_owned()]).unwrap();
        params.is_ca = is_ca;
        params.not_before = date_time_ymd(2020, 1, 1);
        params.not_after = date_time_ymd(2030, 1, 1);
        let generate = || params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        let trusted = generate();
        let with_other_key = generate();
        let trust = Trust::Roots(Arc::new(roots_in(trusted.pem().as_bytes()).unwrap()));
        for (certificate, name, year, is_accepted) in [
            (&trusted, "states.test", 2025, true),
            (&trusted, "other.test", 2025, false),
            (&trusted, "states.test", 2019, false),
            (&trusted, "states.test", 2031, false),
            (&with_other_key, "states.test", 2025, false),
        ] {
            let seconds = date_time_ymd(year, 1, 1).unix_timestamp().unsigned_abs();
            let now = UnixTime::since_unix_epoch(Duration::from_secs(seconds));
            let server = name.try_into().unwrap();
            let outcome = trust.verify_server_cert(certificate.der(), &[], &server, &[], now);
            assert_eq!(outcome.is_ok(), is_accepted, "{name} in {year}: {outcome:?}");
        }
    }
}
