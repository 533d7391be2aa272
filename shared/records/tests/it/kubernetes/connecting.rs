//! How the API server's address and its proxy are chosen.

use records::RecordStore;
use records::kubernetes::{Cluster, ClusterAccess};
use test_servers::ProxyServer;

use super::strict::StrictServer;
use super::{key, store};

#[test]
fn a_pod_finds_its_api_server_in_the_service_variables() {
    for (host, port, server) in [
        (Some("10.96.0.1"), Some("443"), Some("https://10.96.0.1:443")),
        (Some("fd00:10:96::1"), Some("6443"), Some("https://[fd00:10:96::1]:6443")),
        (Some("api.example"), Some("443"), Some("https://api.example:443")),
        (Some("10.96.0.1"), None, None),
        (Some(""), Some("443"), None),
        (None, None, None),
    ] {
        let access = ClusterAccess::in_pod(|name| match name {
            "KUBERNETES_SERVICE_HOST" => host.map(str::to_owned),
            "KUBERNETES_SERVICE_PORT" => port.map(str::to_owned),
            _ => None,
        });
        assert_eq!(access, ClusterAccess::InCluster { server: server.map(str::to_owned) });
    }
}

#[tokio::test]
async fn the_proxy_url_of_a_kubeconfig_takes_precedence() {
    let server = StrictServer::start().await;
    let proxy = ProxyServer::start();
    proxy.lead_to(&server.address.to_string(), &server.address.to_string());
    let path = server.kubeconfig();
    let with_proxy = format!("    proxy-url: {}\n    server:", proxy.url(""));
    let text = std::fs::read_to_string(&path).unwrap().replace("    server:", &with_proxy);
    std::fs::write(&path, text).unwrap();

    let access = ClusterAccess::Kubeconfig { path, context: None };
    let cluster = Cluster::connect_through(&access, |_| Err("unused".to_owned())).await.unwrap();
    assert!(store(&cluster).get(&key("prod/a")).await.unwrap().is_none());
    assert_eq!(proxy.take_visits()[0].asked, format!("CONNECT {}", server.address));
}
