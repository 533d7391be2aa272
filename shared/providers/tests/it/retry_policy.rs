//! The pauses that the retry policy chooses. No test here waits for one.

use retries::{Retries, Transient};
use std::time::Duration;

const DATE: &str = "Wed, 21 Oct 2015 07:28:00 GMT";

fn failure(status: u16, retry_after: Option<&str>) -> Transient {
    let header = |name: &str| if name == "date" { Some(DATE) } else { retry_after };
    Transient::from_response(status, None, header).unwrap()
}

fn pauses(mut retries: Retries, failure: Transient) -> Vec<Duration> {
    std::iter::from_fn(|| retries.pause_after(failure)).collect()
}

#[test]
fn no_retry_comes_earlier_than_the_server_asks() {
    for (header, seconds) in [
        ("7", Some(7)),
        ("Wed, 21 Oct 2015 07:29:00 GMT", Some(60)),
        ("Wed, 21 Oct 2015 07:00:00 GMT", Some(0)),
        ("soon", Some(0)),
        ("3600", None),
        ("18446744073709551615", None),
    ] {
        for status in [429, 503] {
            let pause =
                Retries::for_idempotent_request().pause_after(failure(status, Some(header)));
            assert_eq!(pause.map(|pause| pause.as_secs()), seconds, "{status} {header}");
        }
    }
}

#[test]
fn pauses_grow_and_end() {
    for (failure, count) in
        [(failure(429, None), 6), (failure(502, None), 4), (Transient::NO_RESPONSE, 2)]
    {
        let pauses = pauses(Retries::for_idempotent_request(), failure);
        assert_eq!(pauses.len(), count, "{failure:?}");
        assert!(pauses.is_sorted() && pauses[0] >= Duration::from_millis(500), "{pauses:?}");
    }
}

#[test]
fn a_write_is_repeated_only_if_it_was_throttled() {
    assert!(!pauses(Retries::for_write(), failure(429, None)).is_empty());
    for doubt in [failure(500, None), failure(503, Some("1")), Transient::NO_RESPONSE] {
        assert!(pauses(Retries::for_write(), doubt).is_empty(), "{doubt:?}");
    }
}
