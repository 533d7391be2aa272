//! Downloads from hosts that are briefly unavailable.

use crate::network::{Fixture, NOW, client, release};
use async_trait::async_trait;
use bytes::Bytes;
use http::{Request, Response};
use providers::https::{Https, HttpsClient, HttpsError};
use providers::install::{Locks, Network};
use providers::services::{Credentials, Services};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// Answers the first requests for archives with the given statuses, and passes on all others.
struct Flaky {
    client: HttpsClient,
    statuses: &'static [u16],
    downloads: AtomicUsize,
}

#[async_trait]
impl Https for Flaky {
    async fn send(
        &self,
        request: Request<Bytes>,
        limit: u64,
    ) -> Result<Response<Bytes>, HttpsError> {
        if request.uri().path().rsplit('.').next() == Some("zip")
            && let Some(status) = self.statuses.get(self.downloads.fetch_add(1, Ordering::SeqCst))
        {
            let response = Response::builder().status(*status).header("retry-after", "0");
            return Ok(response.body(Bytes::new()).unwrap());
        }
        self.client.send(request, limit).await
    }

    fn first_pause(&self) -> Duration {
        Duration::ZERO
    }
}

#[tokio::test]
async fn a_download_is_retried_after_throttling_and_server_errors() {
    let cases: [(&[u16], usize, bool); 5] = [
        (&[429], 2, true),
        (&[500, 502, 503], 4, true),
        (&[503; 7], 7, false),
        (&[404], 1, false),
        (&[403], 1, false),
    ];
    for (statuses, downloads, installs) in cases {
        let mut fixture = Fixture::new();
        fixture.registry.publish(&release("x", "1.0.0"));
        let client = client(&fixture.registry.site);
        let flaky = Arc::new(Flaky { client, statuses, downloads: AtomicUsize::new(0) });
        let services = Arc::new(Services::new(flaky.clone(), Credentials::default()));
        fixture.installer.network = Some(Network { services, now: NOW });
        let installed = fixture.install(&[("x", "")], &Locks::default()).await;
        assert_eq!(installed.is_ok(), installs, "{statuses:?}");
        assert_eq!(flaky.downloads.load(Ordering::SeqCst), downloads, "{statuses:?}");
    }
}
