//! Forms in a browser: what they send, the check of their origin, and the resulting page.

use super::people::started;
use super::{ADA, DEPLOYMENT, DIGEST, GRACE, READER, Scene, reference, scene};
use bytes::Bytes;
use engine_model::environment::identifiers::{Principal, RunId};
use run_api::{ApiRequest, ApiResponse, Authentication};
use run_model::status::Status;
use run_store::approval;
use run_store::approval::Decision;
use serde_json::json;

const HTML: &str = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8";
const FORM: &str = "application/x-www-form-urlencoded";
const OWN: (&str, &str) = ("sec-fetch-site", "same-origin");

/// A POST request as a browser sends it, for a form or a script.
fn post(
    user: &str,
    path: &str,
    content: &str,
    body: &str,
    extra_headers: &[(&str, &str)],
) -> ApiRequest {
    let headers = [("host", "api.example"), ("accept", HTML), ("content-type", content)];
    let headers = headers.iter().chain(extra_headers).filter(|(_, value)| !value.is_empty());
    ApiRequest {
        method: "POST".into(),
        path: path.into(),
        headers: headers.map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        body: Bytes::from(body.to_owned()),
        principal: Some(Principal::from_stored(user)),
        ..ApiRequest::default()
    }
}

const OPERATOR: &str = r#"
[principals.operator]
estates = ["network"]
actions = ["read", "plan", "target", "replace", "refresh", "destroy", "acknowledge"]
"#;

impl Scene {
    /// A deployment with further settings.
    pub(super) async fn with_settings(further: &str) -> Scene {
        let scene = scene().await;
        let project = scene.environment.project().unwrap();
        let root = scene.folder.path();
        let store_environment = &test_environment::Nowhere;
        let stores = super::DeploymentStores { project: &project, root, store_environment };
        let key = records::Key::new("deployment.toml").unwrap();
        let settings = stores.settings().await.unwrap();
        let text = format!("{DEPLOYMENT}{further}");
        settings.put(&key, text.into(), records::PutMode::Overwrite).await.unwrap();
        scene
    }
}

fn form(digest: &str) -> String {
    format!("estate=network&plan_digest={digest}")
}

/// A run that waits for approval, with its plan rendered.
async fn waiting() -> (Scene, String) {
    let scene = scene().await;
    let run = started(&scene).await;
    scene.wait(&run, "network").await;
    scene.store_plan(&run, "network", "p1").await;
    (scene, run)
}

async fn page(scene: &Scene, user: &str, run: &str) -> ApiResponse {
    scene.page(user, &format!("/runs/{run}"), Some("network")).await
}

fn header<'r>(response: &'r [(&'static str, String)], name: &str) -> Option<&'r str> {
    response.iter().find(|(header_name, _)| *header_name == name).map(|(_, value)| value.as_str())
}

#[track_caller]
fn assert_told(response: &ApiResponse, status: u16, reason: &str) {
    assert_eq!(response.status, status, "{}", response.body);
    assert_eq!(response.content_type, "text/html; charset=utf-8");
    assert!(response.body.contains(reason), "{reason}: {}", response.body);
    let (_, content) = response.body.split_once("<main").unwrap();
    assert!(!content.contains("<form"), "{content}");
}

#[tokio::test]
async fn who_may_decide_gets_a_form_that_does_and_names_what_it_does() {
    let (scene, run) = waiting().await;
    let shown = page(&scene, GRACE, &run).await;
    assert!(shown.body.contains(">Approve: 4 to add, 1 to destroy</button>"), "{}", shown.body);
    for part in [
        format!(
            "method=\"post\" aria-label=\"Approve or decline this plan\" action=\"{run}/approve\""
        ),
        format!("formaction=\"{run}/reject\">Decline</button>"),
        "name=\"estate\" value=\"network\"".to_owned(),
        format!("name=\"plan_digest\" value=\"{DIGEST}\""),
        format!("-digest={DIGEST} {run}"),
    ] {
        assert!(shown.body.contains(&part), "{part}: {}", shown.body);
    }
    assert_eq!(shown, page(&scene, GRACE, &run).await, "the same run gives the same bytes");
    let headers = shown.headers();
    let policy = header(&headers, "content-security-policy").unwrap();
    assert!(policy.ends_with("form-action 'self'; frame-ancestors 'none'"), "{policy}");
    assert_eq!(header(&headers, "x-frame-options"), Some("DENY"));
    assert_eq!(header(&headers, "referrer-policy"), Some("same-origin"));

    let path = format!("/runs/{run}/approve");
    let approved = scene.answer(&post(GRACE, &path, FORM, &form(DIGEST), &[OWN])).await;
    assert_eq!(approved.status, 303, "{approved:?}");
    let to = format!("../{run}?estate=network");
    assert_eq!(header(&approved.headers(), "location"), Some(&*to));
    assert_eq!(scene.take_tasks().await, [format!("apply {run}")]);
    let shown = page(&scene, GRACE, &run).await.body;
    assert!(shown.contains("<dt>Approved by</dt>") && shown.contains(GRACE), "{shown}");
    assert!(!shown.contains("method=\"post\""), "{shown}");
}

#[tokio::test]
async fn declining_ends_the_wait_and_the_page_says_so_at_once() {
    let (scene, run) = waiting().await;
    let path = format!("/runs/{run}/reject");
    // An author may reject their own change.
    let declined = scene.answer(&post(ADA, &path, FORM, &form(DIGEST), &[OWN])).await;
    assert_eq!(declined.status, 303, "{declined:?}");
    assert_eq!(scene.take_tasks().await, [format!("report {run} Declined")]);
    // The decision is recorded, but the run's status has not changed yet.
    assert_eq!(scene.state(&run, "network").await.status(), Status::WaitingForApproval);
    let shown = page(&scene, GRACE, &run).await.body;
    assert!(shown.contains("<dt>Declined by</dt>") && shown.contains(">declined<"), "{shown}");
    assert!(!shown.contains("method=\"post\"") && !shown.contains(" approve "), "{shown}");
}

#[tokio::test]
async fn no_form_where_nobody_could_decide_or_nothing_is_shown() {
    let (scene, run) = waiting().await;
    let has_form = |response: ApiResponse| {
        assert_eq!(response.status, 200, "{response:?}");
        let may_send =
            response.headers().iter().any(|(_, value)| value.contains("form-action 'self'"));
        assert_eq!(may_send, response.body.contains("<nav"), "only a served page sends forms");
        response.body.contains("method=\"post\"")
    };
    assert!(has_form(page(&scene, GRACE, &run).await));
    assert!(!has_form(page(&scene, READER, &run).await), "who may not decide");
    // A program that saves the page to a file.
    let mut kept = ApiRequest {
        method: "GET".into(),
        path: format!("/runs/{run}"),
        query: [("estate".to_owned(), "network".to_owned())].into(),
        principal: Some(Principal::from_stored(GRACE)),
        ..ApiRequest::default()
    };
    kept.headers.insert("accept".into(), "text/html, application/json;q=0.5".into());
    assert!(!has_form(scene.answer(&kept).await));
    kept.query.insert("estate".into(), "platform".into());
    assert_eq!(scene.answer(&kept).await.content_type, "application/json", "and reads refusals");
    // The page has no approval form if the rendered plan has expired, or if the run's stored output
    // describes another plan.
    let scene = super::scene().await;
    let run = started(&scene).await;
    scene.wait(&run, "network").await;
    assert!(!has_form(page(&scene, GRACE, &run).await));
    scene.store_plan(&run, "network", "p0").await;
    assert!(!has_form(page(&scene, GRACE, &run).await));
}

#[tokio::test]
async fn what_another_sites_page_has_a_browser_send_is_refused() {
    let (scene, run) = waiting().await;
    let json = format!("{{\"estate\":\"network\",\"plan_digest\":\"{DIGEST}\"}}");
    let approve = format!("/runs/{run}/approve");
    let form = form(DIGEST);
    let sites: [&[(&str, &str)]; 9] = [
        &[("sec-fetch-site", "cross-site")],
        &[("sec-fetch-site", "same-site")],
        &[("sec-fetch-site", "none")],
        &[("sec-fetch-site", "cross-site"), ("origin", "https://api.example")],
        &[("sec-fetch-site", "same-origin,cross-site")],
        &[("origin", "https://attacker.invalid")],
        &[("origin", "https://api.example.attacker.invalid")],
        &[("origin", "http://api.example")],
        &[("origin", "null")],
    ];
    for site in sites {
        for (content, body) in [(FORM, &form), ("text/plain", &json), ("", &json)] {
            let refused = scene.answer(&post(GRACE, &approve, content, body, site)).await;
            assert_told(&refused, 403, "cross-site request");
            let page = content == FORM;
            let back = format!("href=\"../{run}?estate=network\"");
            assert_eq!(refused.body.contains(&back), page, "{}", refused.body);
        }
        // A browser adds a remembered password to any request, whatever its content type.
        for content in [FORM, "application/json", "text/plain"] {
            let mut request = post(GRACE, &approve, content, &json, site);
            request.authentication = Authentication::Password;
            assert_eq!(scene.answer(&request).await.status, 403, "{content} {site:?}");
        }
    }
    // A form without either origin header is refused.
    let silent = scene.answer(&post(GRACE, &approve, FORM, &form, &[])).await;
    assert_told(&silent, 403, "cross-site request");
    for (path, body) in [
        (approve.clone(), json.clone()),
        (format!("/runs/{run}/reject"), json.clone()),
        (format!("/runs/{run}/cancel"), "{\"estate\":\"network\"}".to_owned()),
        ("/runs".to_owned(), "{}".to_owned()),
        ("/plans/p1/apply".to_owned(), "{}".to_owned()),
    ] {
        let mut request = post(GRACE, &path, "application/json", &body, &[]);
        request.authentication = Authentication::Password;
        assert_eq!(scene.answer(&request).await.status, 403, "{path}");
    }
    assert!(scene.take_requests().is_empty());
    assert_eq!(scene.state(&run, "network").await.status(), Status::WaitingForApproval);
    let states = scene.environment.run_states().await.unwrap();
    let run = RunId::from_stored(run);
    assert!(approval::find(&states, &reference("network"), &run).await.unwrap().is_none());
}

#[tokio::test]
async fn what_comes_from_here_or_from_a_program_is_taken() {
    let json = format!("{{\"estate\":\"network\",\"plan_digest\":\"{DIGEST}\"}}");
    let clear = Some("http://api.example".to_owned());
    let basic = &Authentication::Password;
    let bearer = &Authentication::Explicit;
    type Case<'a> = (&'a str, &'a Authentication, &'a [(&'a str, &'a str)], Option<String>, u16);
    let cases: [Case<'_>; 9] = [
        (FORM, bearer, &[OWN], None, 303),
        (FORM, basic, &[OWN], None, 303),
        (FORM, basic, &[("origin", "https://API.example")], None, 303),
        (FORM, basic, &[("origin", "http://api.example")], clear, 303),
        // Behind a proxy that rewrites the `Host` header.
        (FORM, basic, &[OWN, ("origin", "https://plumbline.example")], None, 303),
        ("application/json", basic, &[OWN], None, 202),
        ("application/json; charset=utf-8", bearer, &[], None, 202),
        ("", bearer, &[], None, 202),
        // Another site cannot send this, because a browser would need a CORS preflight.
        ("application/json", bearer, &[("sec-fetch-site", "cross-site")], None, 202),
    ];
    for (content, authentication, extra_headers, api, status) in cases {
        let (scene, run) = waiting().await;
        let body = if content == FORM { form(DIGEST) } else { json.clone() };
        let request = post(GRACE, &format!("/runs/{run}/approve"), content, &body, extra_headers);
        let request =
            ApiRequest { authentication: authentication.clone(), address: api, ..request };
        let response = scene.answer(&request).await;
        assert_eq!(response.status, status, "{content} {extra_headers:?}: {response:?}");
        assert_eq!(scene.take_tasks().await, [format!("apply {run}")]);
    }
}

#[tokio::test]
async fn each_refusal_is_a_page_to_read() {
    let (scene, run) = waiting().await;
    let path = format!("/runs/{run}/approve");
    let answer = |user: &str, body: String| {
        let request = post(user, &path, FORM, &body, &[OWN]);
        let scene = &scene;
        async move { scene.answer(&request).await }
    };
    assert_told(&answer(ADA, form(DIGEST)).await, 403, "is an author");
    assert_told(&answer(READER, form(DIGEST)).await, 403, "action on estate network");
    let other = answer(GRACE, form("0123")).await;
    assert_told(&other, 409, "has digest");
    assert!(other.body.contains(&format!("<a href=\"../{run}?estate=network\">")));
    for (body, reason) in [
        ("estate=network", "missing form field &quot;plan_digest&quot;"),
        ("plan_digest=0", "missing form field &quot;estate&quot;"),
        ("estate=network&estate=network&plan_digest=0", "duplicate form field &quot;estate&quot;"),
        ("estate=network&plan_digest=0&force=1", "unknown form field &quot;force&quot;"),
        ("", "missing form field"),
    ] {
        assert_told(&answer(GRACE, body.to_owned()).await, 400, reason);
    }
    let cancel = post(ADA, &format!("/runs/{run}/cancel"), FORM, "estate=network&force=1", &[OWN]);
    assert_told(&scene.answer(&cancel).await, 400, "invalid request");
    assert!(scene.take_requests().is_empty());
    assert_eq!(answer(GRACE, form(DIGEST)).await.status, 303);
    scene.take_requests();
    let late = answer(GRACE, form(DIGEST)).await;
    assert_told(&late, 409, "(status: applying)");
    assert_told(
        &scene.page(GRACE, "/runs/none", Some("network")).await,
        404,
        "run none was not found",
    );
}

#[tokio::test]
async fn the_first_decision_counts() {
    let (scene, run) = waiting().await;
    let states = scene.environment.run_states().await.unwrap();
    let state = scene.state(&run, "network").await;
    let plan = state.progress.plan.clone().unwrap();
    let ada = Principal::from_stored(ADA);
    approval::record(&states, &state.estate, &state.id, &plan, Decision::Declined, &ada)
        .await
        .unwrap();
    let path = format!("/runs/{run}/approve");
    let late = scene.answer(&post(GRACE, &path, FORM, &form(DIGEST), &[OWN])).await;
    assert_told(&late, 409, "cannot be changed");
    assert!(scene.take_requests().is_empty());
}

#[tokio::test]
async fn pages_name_the_address_that_they_came_from() {
    let (scene, run) = waiting().await;
    let request = ApiRequest {
        method: "GET".into(),
        path: format!("/runs/{run}"),
        query: [("estate".to_owned(), "network".to_owned())].into(),
        headers: [("accept".to_owned(), HTML.to_owned())].into(),
        principal: Some(Principal::from_stored(GRACE)),
        address: Some("http://127.0.0.1:7586".to_owned()),
        ..ApiRequest::default()
    };
    let page = scene.answer(&request).await.body;
    assert!(page.contains("approve -remote=http://127.0.0.1:7586 -digest="), "{page}");
}

#[tokio::test]
async fn an_author_is_offered_only_to_reject() {
    let (scene, run) = waiting().await;
    let shown = page(&scene, ADA, &run).await.body;
    assert!(shown.contains(">Decline</button>") && shown.contains("is an author"), "{shown}");
    for offer in [">Approve:", "/approve", " approve -remote"] {
        assert!(!shown.contains(offer), "{offer}: {shown}");
    }
    for (user, is_refused) in [(ADA, true), (GRACE, false), (READER, false)] {
        let run_json = super::body(&scene.get(Some(user), &format!("/runs/{run}"), None).await);
        assert_eq!(run_json["approval_refusal"].is_string(), is_refused, "{user}");
    }
}

#[tokio::test]
async fn an_empty_list_never_stands_for_the_whole_estate() {
    let scene = Scene::with_settings(OPERATOR).await;
    for fields in [
        "operation=destroy&targets=",
        "operation=destroy&targets=+%0D%0A",
        "operation=refresh_only&targets=",
        "operation=plan&targets=",
        "operation=plan&replace=",
        "operation=plan&commit=",
    ] {
        let body = format!("estate=network&apply=true&{fields}");
        let response = scene.answer(&post("operator", "/runs", FORM, &body, &[OWN])).await;
        assert!(response.status == 400 && response.body.contains("must not be empty"), "{fields}");
    }
    let body = json!({"estate": "network", "apply": true, "destroy": true, "targets": []});
    let response = scene.post("operator", "/runs", body).await;
    assert!(response.status == 400 && response.body.contains("leave it out"), "{response:?}");
    assert!(scene.take_requests().is_empty());
}

#[tokio::test]
async fn a_refused_form_comes_back_with_its_error_and_its_text() {
    let scene = Scene::with_settings(OPERATOR).await;
    let destroy = "targets=a.b%0D%0Aa..%3Cc&apply=true&estate=network&operation=destroy";
    let reason = "long ".repeat(101);
    let acknowledge = format!("fingerprint=f&reason={reason}&days=30");
    let cases: [(&str, &str, &[&str]); 3] = [
        ("/runs", destroy, &["<h1>Destroy some resources<", "invalid target", ">a.b\na..&lt;c<"]),
        (
            "/runs",
            "ref=a+b&apply=true&estate=network&operation=plan",
            &["<h1>Plan<", "not a valid branch", "value=\"a b\"", "value=\"true\" checked"],
        ),
        (
            "/estates/network/findings/f1/acknowledge",
            &acknowledge,
            &[
                "../estates/network/findings/f1/acknowledge\"",
                "one line of",
                &reason,
                "value=\"30\"",
            ],
        ),
    ];
    for (path, body, parts) in cases {
        let response = scene.answer(&post("operator", path, FORM, body, &[OWN])).await;
        assert_eq!(response.status, 400);
        let (_, content) = response.body.split_once("<header").unwrap();
        for part in parts {
            assert!(content.contains(part), "{part}: {content}");
        }
    }
    // Another site cannot have a form filled in, and nor can a person who may not send it.
    let foreign = post("operator", "/runs", FORM, destroy, &[("sec-fetch-site", "cross-site")]);
    assert_told(&scene.answer(&foreign).await, 403, "cross-site request");
    let unpermitted = post(READER, "/runs", FORM, "estate=network&targets=", &[OWN]);
    assert_told(&scene.answer(&unpermitted).await, 400, "must not be empty");
    assert!(scene.take_requests().is_empty());
}
