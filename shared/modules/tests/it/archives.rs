//! Modules in archives over HTTP, and pages that name them.

use super::fixture::{Fixture, tar_gz, zip};
use sha2::{Digest, Sha256};
use test_servers::{Page, Site};

const MODULE: &[(&str, &str)] = &[
    ("main.tf", "module \"inner\" {\n  source = \"./sub\"\n}\n"),
    ("sub/main.tf", "# inner"),
    (".terraform/evil", "left out"),
];

fn server() -> Site {
    let site = Site::start_plain();
    let links = [("main.tf", ""), ("out@", "/etc/passwd"), ("in@", "main.tf")];
    let page = "<html><head><meta charset=utf-8><meta name=\"terraform-get\" content='./m.zip//sub?archive=zip&amp;x=1'></head></html>";
    let nothing = "<html><body><meta name=\"terraform-get\" content=\"/m.zip\"></body></html>";
    let elsewhere = |address: &str| Page::file("").with_header("x-terraform-get", address);
    let pages = [
        ("/m.zip", Page::file(zip(MODULE))),
        ("/zip", Page::file(zip(MODULE))),
        ("/m.tgz", Page::file(tar_gz(MODULE))),
        ("/m.tar.gz", Page::file(tar_gz(MODULE))),
        ("/m.tbz2", Page::file(&include_bytes!("packed/module.tar.bz2")[..])),
        ("/m.tar.xz", Page::file(&include_bytes!("packed/module.tar.xz")[..])),
        ("/large.tar.bz2", Page::file(&include_bytes!("packed/large.tar.bz2")[..])),
        ("/large.txz", Page::file(&include_bytes!("packed/large.tar.xz")[..])),
        ("/up.zip", Page::file(zip(&[("../up", "x")]))),
        ("/link.zip", Page::file(zip(&links))),
        ("/large.zip", Page::file(zip(&[("zeros", &"0".repeat(2 << 20))]))),
        ("/header", elsewhere("/m.zip")),
        ("/page", Page::file(page)),
        ("/nothing", Page::file(nothing)),
        ("/round", elsewhere("/round")),
        ("/here", elsewhere("file:///etc")),
        ("/git", elsewhere("git::file:///etc")),
        ("/relative", elsewhere("example.com/m?token=canary-3")),
    ];
    for (path, page) in pages {
        site.put(path, page);
    }
    site
}

fn call(source: &str) -> Fixture {
    Fixture::new(&format!("module \"a\" {{\n  source = \"{source}\"\n}}\n"))
}

#[tokio::test]
async fn archives_are_unpacked() {
    let server = server();
    for path in [
        "m.zip",
        "m.tgz",
        "m.tar.gz",
        "m.tbz2",
        "m.tar.xz",
        "zip?archive=zip",
        "zip//sub/..?archive=zip",
    ] {
        let fixture = call(&format!("{}/{path}", server.url("")));
        fixture.install().await.assert_installed();
        assert_eq!(fixture.read("root/.terraform/modules/a/sub/main.tf"), "# inner", "{path}");
        assert!(!fixture.path("root/.terraform/modules/a/.terraform").exists(), "{path}");
        assert!(!fixture.path("root/.terraform/modules/.partial").exists(), "{path}");
    }
    let visits = server.take_visits();
    assert!(visits.iter().all(|request| !request.path.contains("archive=")), "{visits:?}");
}

#[tokio::test]
async fn the_same_package_is_fetched_once() {
    let server = server();
    let url = server.url("");
    let fixture = Fixture::new(&format!(
        "module \"a\" {{\n  source = \"{url}/m.zip\"\n}}\nmodule \"b\" {{\n  source = \"{url}/m.zip//sub\"\n}}\n"
    ));
    let outcome = fixture.install().await;
    outcome.assert_installed();
    assert_eq!(
        outcome.progress,
        [
            format!("a <- {url}/m.zip"),
            "a in .terraform/modules/a".to_owned(),
            "a.inner in .terraform/modules/a/sub".to_owned(),
            format!("b <- {url}/m.zip"),
            "b in .terraform/modules/b/sub".to_owned(),
        ]
    );
    assert_eq!(server.take_visits().len(), 1);
    fixture.again(&outcome, true).await.assert_installed();
    assert_eq!(server.take_visits().len(), 1, "an upgrade fetches again");
}

#[tokio::test]
async fn servers_may_name_another_address() {
    let server = server();
    for (path, file) in
        [("header", "sub/main.tf"), ("page", "main.tf"), ("header//sub", "sub/main.tf")]
    {
        let fixture = call(&format!("{}/{path}", server.url("")));
        fixture.install().await.assert_installed();
        assert_eq!(fixture.read(&format!("root/.terraform/modules/a/{file}")), "# inner", "{path}");
    }
    let visits = server.take_visits();
    assert!(visits.iter().any(|request| request.path == "/header?terraform-get=1"), "{visits:?}");
    let cases = [
        ("nothing", "no source URL was returned"),
        ("absent", "bad response code: 404"),
        ("round", "too many X-Terraform-Get redirects"),
        ("here", "refers to the machine that installs modules"),
        ("git", "refers to the machine that installs modules"),
    ];
    for (path, problem) in cases {
        let outcome = call(&format!("{}/{path}", server.url(""))).install().await;
        outcome.assert_refused("Failed to download module", problem);
        let prefix = "Could not download module \"a\" (main.tf:1) source code from";
        outcome.assert_refused("Failed to download module", prefix);
    }
}

#[tokio::test]
async fn checksums_are_verified() {
    let server = server();
    let right = hex::encode(Sha256::digest(zip(MODULE)));
    for checksum in [right.clone(), format!("sha256:{right}")] {
        let fixture = call(&format!("{}/m.zip?checksum={checksum}", server.url("")));
        fixture.install().await.assert_installed();
    }
    let wrong = hex::encode(Sha256::digest(b"other"));
    let cases = [
        (format!("m.zip?checksum={wrong}"), "Checksums did not match"),
        (format!("m.zip?checksum=md5:{}", "0".repeat(32)), "Checksums did not match"),
        ("m.zip?checksum=zz".to_owned(), "invalid checksum"),
        (format!("m.zip?checksum=crc:{wrong}"), "unsupported checksum type: crc"),
        (
            format!("m.zip?checksum=file:{}/sums", server.url("")),
            "checksum files are not supported",
        ),
        (format!("header?checksum={right}"), "cannot be specified for directory download"),
    ];
    for (path, problem) in cases {
        let fixture = call(&format!("{}/{path}", server.url("")));
        fixture.install().await.assert_refused("Failed to download module", problem);
        assert!(!fixture.path("root/.terraform/modules/a").exists(), "{path}");
    }
}

#[tokio::test]
async fn archives_are_not_believed() {
    let server = server();
    for (path, problem) in [
        ("up.zip", "contains \"..\""),
        ("large.zip", "limit of 1048576 bytes"),
        ("large.tar.bz2", "limit of 1048576 bytes"),
        ("large.txz", "limit of 1048576 bytes"),
        ("zip?archive=tar.xz", "the archive cannot be read"),
    ] {
        let outcome = call(&format!("{}/{path}", server.url(""))).install().await;
        outcome.assert_refused("Failed to download module", problem);
    }
    let fixture = call(&format!("{}/link.zip", server.url("")));
    let outcome = fixture.install().await;
    outcome.assert_installed();
    assert!(outcome.warnings[0].contains("link out in the package"), "{:?}", outcome.warnings);
    assert!(!fixture.path("root/.terraform/modules/a/out").exists());
    assert!(fixture.path("root/.terraform/modules/a/in").is_file());
}

#[tokio::test]
async fn what_nothing_unpacks_is_refused_by_name() {
    let cases = [
        ("https://127.0.0.1:1/m.gz", "gzip-compressed files can only unarchive to a single file"),
        ("gcs::https://www.googleapis.com/storage/v1/b/o", "Google Cloud Storage"),
        ("hg::http://127.0.0.1:1/x", "Mercurial"),
        ("ftp://127.0.0.1/x", "download not supported for scheme 'ftp'"),
        ("foo::https://127.0.0.1/x", "download not supported for scheme 'foo'"),
        ("localhost:1/a/b/c", "download not supported for scheme 'localhost'"),
    ];
    for (source, problem) in cases {
        call(source).install().await.assert_refused("Failed to download module", problem);
    }
}

#[tokio::test]
async fn temporary_failures_are_distinguished_from_permanent_ones() {
    let server = Site::start_plain();
    server.put("/busy.zip", Page::status(503));
    server.put("/many.zip", Page::status(429));
    let url = server.url("");
    let cases = [
        (vec![format!("{url}/busy.zip")], true),
        (vec![format!("{url}/many.zip")], true),
        // The connection is refused.
        (vec!["http://127.0.0.1:1/m.zip".to_owned()], true),
        (vec![format!("{url}/absent.zip")], false),
        (vec!["https://127.0.0.1:1/m.xz".to_owned()], false),
        (vec![format!("{url}/busy.zip"), format!("{url}/absent.zip")], false),
        (Vec::new(), false),
    ];
    for (sources, is_retryable) in cases {
        let calls = sources
            .iter()
            .enumerate()
            .map(|(at, source)| format!("module \"m{at}\" {{\n  source = \"{source}\"\n}}\n"));
        let outcome = Fixture::new(&calls.collect::<String>()).install().await;
        assert_eq!(outcome.errors.len(), sources.len(), "{:?}", outcome.errors);
        assert_eq!(outcome.is_retryable, is_retryable, "{sources:?}");
    }
}

#[tokio::test]
async fn a_download_is_retried_before_it_fails() {
    for (page, attempts) in [(Page::status(503), 5), (Page::file(vec![1; 99]).cut_after(9), 3)] {
        let server = Site::start_plain();
        server.put("/m.zip", page);
        let outcome = call(&server.url("/m.zip")).install().await;
        outcome.assert_refused("Failed to download module", "try again later");
        assert_eq!(server.take_visits().len(), attempts);
    }
}

#[tokio::test]
async fn credentials_go_along_and_are_never_shown() {
    let server = Site::start_plain();
    let address = server.url("").replace("http://", "http://ada:canary-1@");
    let fixture = call(&format!("{address}/m.zip?token=canary-2&archive=zip"));
    let outcome = fixture.install().await;
    let basic = server.take_visits()[0].authorization.clone();
    assert_eq!(basic.as_deref(), Some("Basic YWRhOmNhbmFyeS0x"));
    let shown = format!("{:?}{:?}", outcome.progress, outcome.errors);
    assert!(!shown.contains("canary"), "{shown}");
    assert!(shown.contains("***@127.0.0.1") && shown.contains("token=***"), "{shown}");

    let server = self::server();
    let outcome = call(&server.url("/relative")).install().await;
    let problem = "\"example.com/m?token=***\", which is not a valid module source: it is not a supported module source";
    outcome.assert_refused("Failed to download module", problem);
    assert!(!outcome.errors[0].contains("canary"), "{}", outcome.errors[0]);
}

#[tokio::test]
async fn where_others_choose_addresses_this_machine_is_not_reached() {
    let server = server();
    let sources = [
        format!("{}/m.zip", server.url("")),
        "https://localhost/m.zip".to_owned(),
        "https://0177.0.0.1/m.zip".to_owned(),
        "https://[::1]/m.zip".to_owned(),
        "https://[::ffff:127.0.0.1]/m.zip".to_owned(),
        "/etc".to_owned(),
        "git::file:///etc".to_owned(),
    ];
    for source in sources {
        let mut fixture = call(&source);
        fixture.packages.reach = modules::Reach::Networks;
        let problem = "refers to the machine that installs modules";
        fixture.install().await.assert_refused("Failed to download module", problem);
    }
    assert!(server.take_visits().is_empty());
    // An S3 server over plain HTTP is refused too, since the request would expose the caller's
    // identity.
    let mut fixture = call("s3::http://objects.example.com/modules/m.zip");
    fixture.packages.reach = modules::Reach::Networks;
    let problem = "objects.example.com without HTTPS";
    fixture.install().await.assert_refused("Failed to download module", problem);
}
