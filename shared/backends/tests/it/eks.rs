//! The token that signs in to an EKS cluster.

use aws_config::SdkConfig;
use aws_credential_types::Credentials;
use aws_credential_types::provider::SharedCredentialsProvider;
use backends::aws::eks::token;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use std::time::{Duration, SystemTime};

#[tokio::test]
async fn a_token_is_signed_as_botocore_signs_it() {
    #[derive(Debug)]
    struct NewYear;
    impl aws_types::sdk_config::TimeSource for NewYear {
        fn now(&self) -> SystemTime {
            SystemTime::UNIX_EPOCH + Duration::from_secs(1_767_225_600)
        }
    }
    let credentials = Credentials::new("key", "secret", Some("session/token".into()), None, "test");
    let sdk =
        SdkConfig::builder().credentials_provider(SharedCredentialsProvider::new(credentials));
    let token = token(&sdk.time_source(NewYear).build(), "eu-west-1", "production").await.unwrap();
    let url = URL_SAFE_NO_PAD.decode(token.strip_prefix("k8s-aws-v1.").unwrap()).unwrap();
    let url = String::from_utf8(url).unwrap();
    for part in [
        "https://sts.eu-west-1.amazonaws.com/?Action=GetCallerIdentity&",
        "X-Amz-Security-Token=session%2Ftoken",
        "X-Amz-Signature=8fdd8d6668d22f8b64d7fa6c56f8a6e78501ec63e71c818195f7a35b4140c7b1",
    ] {
        assert!(url.contains(part), "{url}");
    }
}
