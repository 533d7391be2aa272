//! A Kubernetes store on a machine that sets proxy variables.

use crate::scene::Scene;
use crate::stores::cluster;
use test_servers::{ClusterServer, ProxyServer};

const MAIN: &str = "resource \"terraform_data\" \"a\" {}\n";

#[test]
fn a_cluster_in_no_proxy_is_reached_directly() {
    let server = ClusterServer::start();
    let proxy = ProxyServer::start();
    let scene = Scene::new(&[("main.tf", MAIN), ("plumb.toml", &cluster(&server))]);
    let url = proxy.url("");
    let listed = server.address.to_string();
    // `NO_PROXY=$NO_PROXY,HOST` leaves an empty entry.
    for no_proxy in [listed.clone(), format!(",{listed}")] {
        let environment = [("HTTPS_PROXY", &*url), ("HTTP_PROXY", &*url), ("NO_PROXY", &*no_proxy)];
        let output = scene.run_with(&["apply", "-auto-approve"], &environment, "");
        assert_eq!(output.code, 0, "{}", output.stderr);
    }
    assert_eq!(proxy.take_visits(), []);
    assert!(!server.world.secrets("team").is_empty());
}

#[test]
fn another_cluster_is_reached_through_the_proxy_with_its_password() {
    let server = ClusterServer::start();
    let proxy = ProxyServer::start();
    let scene = Scene::new(&[("main.tf", MAIN), ("plumb.toml", &cluster(&server))]);
    let path = server.kubeconfig();
    let address = server.address.to_string();
    let text = std::fs::read_to_string(&path).unwrap().replace(&address, "cluster.example:6443");
    std::fs::write(path, text).unwrap();
    proxy.lead_to("cluster.example:6443", &address);
    proxy.want("Basic bWU6cEBzcw==");

    // NO_PROXY names the proxy itself, which must not switch it off.
    let environment = [("HTTP_PROXY", &*proxy.url("me:p%40ss@")), ("NO_PROXY", "127.0.0.1")];
    let output = scene.run_with(&["apply", "-auto-approve"], &environment, "");
    assert_eq!(output.code, 0, "{}", output.stderr);
    assert!(!server.world.secrets("team").is_empty());
}
