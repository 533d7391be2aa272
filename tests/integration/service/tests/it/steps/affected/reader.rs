//! A person's requests to a [`Service`].

use super::service::{NAME, OneSecret, Service};
use engine_model::environment::identifiers::Principal;
use run_api::{Api, ApiRequest, ApiResponse, parse_query};
use serde_json::{Value, json};

pub(super) fn configuration(input: &str) -> String {
    format!("resource \"terraform_data\" \"a\" {{ input = {input:?} }}\n")
}

/// A request of `grace`.
pub(super) fn request(method: &str, address: &str) -> ApiRequest {
    let (path, query) = address.split_once('?').unwrap_or((address, ""));
    ApiRequest {
        method: method.into(),
        path: path.into(),
        query: parse_query(query),
        principal: Some(Principal::from_stored("grace")),
        address: Some("https://api.example".into()),
        ..ApiRequest::default()
    }
}

impl Service {
    /// A deployment that has applied the estates `e0`, `e1` and so on, each in its own directory.
    pub(super) async fn with_applied_estates(count: usize) -> Service {
        let mut settings = format!(
            "[repositories.'{NAME}']\nwebhook_secret = 's'\ntoken = 't'\n\
             [approvals]\nrequired = false\nauthor_may_approve = true\n\
             [principals.grace]\nestates = ['*']\nactions = ['read', 'plan', 'target', 'approve']\n\
             [principals.guest]\nestates = ['e0']\nactions = ['read']\n"
        );
        let mut project = String::new();
        let mut paths = Vec::new();
        let first = configuration("first");
        for index in 0..count {
            settings +=
                &format!("[estates.e{index}]\nrepository = '{NAME}'\npaths = ['e{index}']\n");
            project += &format!("[estates.e{index}]\ndirectory = 'e{index}'\n");
            paths.push(format!("e{index}/main.tf"));
        }
        let mut service = Service::new(&settings, &[("plumb.toml", &project)]).await;
        service.push(&Vec::from_iter(paths.iter().map(|path| (&**path, &*first)))).await;
        service
    }

    pub(super) async fn response_to(&self, request: &ApiRequest) -> ApiResponse {
        let api = Api::open(&self.scene.environment, self, &OneSecret).await.unwrap();
        api.handle(request).await.unwrap_or_else(|error| error.response(request))
    }

    /// Approves an estate's waiting run as `principal`, and runs what follows from that.
    pub(super) async fn approve(&mut self, estate: &str, principal: &str) {
        let run = self.waiting(estate).await.expect("no run waits for an approval");
        let digest = &run.progress.plan.as_ref().unwrap().plan_digest;
        let approval = ApiRequest {
            body: json!({"estate": estate, "plan_digest": digest}).to_string().into(),
            principal: Some(Principal::from_stored(principal)),
            ..request("POST", &format!("/runs/{}/approve", run.id))
        };
        self.send(&approval).await;
        Box::pin(self.work()).await.unwrap();
    }

    pub(super) async fn json_at(&self, address: &str) -> Value {
        self.send(&request("GET", address)).await
    }

    pub(super) async fn page_at(&self, address: &str) -> String {
        let headers = [("accept".to_owned(), "text/html".to_owned())].into();
        let response = self.response_to(&ApiRequest { headers, ..request("GET", address) }).await;
        assert_eq!(response.status, 200, "{}", response.body);
        response.body
    }
}
