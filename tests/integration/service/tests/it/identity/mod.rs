//! A configuration that reads its caller's identity gets the identity that will apply, or is
//! stopped before the approval.

mod cloud;

use cloud::Cloud;
use engine_model::applied::Ending;
use engine_model::environment::Environment;
use engine_model::environment::identifiers::{Principal, RunId};
use engine_model::environment::stop::Stop;
use engine_model::plan::clean::SuspectedDrift;
use engine_model::plan::options::{PlanOptions, Variables};
use engine_model::record_format::key::EstateName;
use engine_model::saved_plan::{DEFAULT_EXPIRY, HmacKey, SavedPlan, UnverifiedPlan};
use engine_model::source::{self, Modules};
use engine_model::state::existing_state::NewEstate;
use engine_model::transaction_config::TransactionConfig as Terms;
use engine_transaction::estate::Estate;
use handlers::OperationContext;
use handlers::apply::{ApplyRequest, PlanToApply};
use handlers::plan::{MissingEstate, PlanKind, PlanRequest};
use handlers::refresh::RefreshSettings;
use language::diagnostics::Diagnostics;
use language::files::Memory;
use language::module::{LoadInputs, Queries};
use records::MemoryStore;
use run_model::deployment::Deployment;
use run_step::identity::{Identities, needs_fixed_session};
use std::collections::BTreeMap;
use std::sync::Arc;
use test_environment::{Counter, SetClock};

const READER: &str = "arn:aws:iam::111122223333:role/ci/Reader";
const VALIDATOR: &str = "arn:aws:iam::111122223333:role/ci/Validator";
const WRITER: &str = "arn:aws:iam::111122223333:role/ci/Writer";
const OTHER_ACCOUNT: &str = "arn:aws:iam::444455556666:role/teams/Writer";

const FIXED_SESSION: &str = "plumbline-fixed-session";
const RUN_SESSION: &str = "plumbline-run";

const ESTATE: &str = "[repositories.'github.com/acme/infra']\n\
                      [estates.app]\n\
                      repository = 'github.com/acme/infra'\n";

const ARN: &str = "data.aws_caller_identity.me.arn";
const USER_ID: &str = "data.aws_caller_identity.me.user_id";
const ISSUER_ARN: &str = "data.aws_iam_session_context.me.issuer_arn";
const ISSUER_ID: &str = "data.aws_iam_session_context.me.issuer_id";

/// An estate whose one resource holds the value of an expression.
struct Case {
    main: String,
    settings: String,
    /// The roles that plan, validate and apply.
    roles: [&'static str; 3],
    /// Whether the steps before the apply may call `iam:GetRole`.
    may_read_roles: bool,
    store: Arc<MemoryStore>,
    random: Arc<Counter>,
}

impl Case {
    fn with_function_roles(expression: &str) -> Case {
        Case {
            main: format!(
                "data \"aws_caller_identity\" \"me\" {{}}\n\
                 data \"aws_iam_session_context\" \"me\" {{ arn = {ARN} }}\n\
                 resource \"terraform_data\" \"a\" {{ input = {expression} }}\n"
            ),
            settings: String::new(),
            roles: [READER, VALIDATOR, WRITER],
            may_read_roles: true,
            store: Arc::new(MemoryStore::new()),
            random: Arc::default(),
        }
    }

    fn with_estate_roles(expression: &str, writer: &'static str) -> Case {
        Case {
            settings: format!("plan.role = '{READER}'\napply.role = '{writer}'"),
            roles: [READER, READER, writer],
            ..Case::with_function_roles(expression)
        }
    }

    fn and(mut self, blocks: &str) -> Case {
        self.main.push_str(blocks);
        self
    }

    fn step(&self, role: &str, session: &str) -> (OperationContext, Identities) {
        let deployment = Deployment::parse(&format!("{ESTATE}{}", self.settings)).unwrap();
        let name = EstateName::new("app").unwrap();
        let estate = deployment.estate(&name).unwrap();
        let variables = BTreeMap::from([
            ("PLUMB_FUNCTION_ROLE_ARN".to_owned(), role.to_owned()),
            ("PLUMB_APPLY_ROLE_ARN".to_owned(), WRITER.to_owned()),
        ]);
        let identities = Identities::new(estate, &variables);
        let may_read_roles = self.may_read_roles || role == self.roles[2];
        let access = if role == self.roles[2] { &estate.apply } else { &estate.plan };
        let profiles = access.profiles.clone();
        let cloud = Cloud { role: role.into(), session: session.into(), may_read_roles, profiles };
        let providers = if role == self.roles[2] {
            Arc::new(cloud.providers())
        } else {
            identities.substitute(Arc::new(cloud.providers()))
        };
        let clock = Arc::new(SetClock::at(1_000_000));
        let random = self.random.clone();
        let files: Arc<Memory> = Arc::new([("main.tf", &*self.main)].into_iter().collect());
        let context = OperationContext {
            estate: Estate::open(self.store.clone(), "", name, clock.clone(), random.clone())
                .unwrap(),
            contract: None,
            environment: Environment {
                files,
                working_directory: "/".into(),
                process_directories: None,
                home_directory: None,
                clock,
                random,
                providers,
                hooks: Vec::new(),
                parallelism: 10,
                workspace: "default".into(),
            },
            stop: Stop::new(),
            terms: Terms::default(),
            locked: Default::default(),
        };
        (context, identities)
    }

    async fn plan(&self, session: &str) -> (SavedPlan, Diagnostics) {
        let (context, identities) = self.step(self.roles[0], session);
        let source = source::read(
            &LoadInputs::new(&*context.environment.files),
            Modules::All,
            Queries::Ignored,
        )
        .0;
        let configuration = source.configuration.clone();
        let request = PlanRequest {
            source,
            variables: Variables::new(),
            options: PlanOptions::default(),
            new_estate: NewEstate::NotDeclared,
            missing_estate: MissingEstate::Create,
            expiry: DEFAULT_EXPIRY,
            refresh: RefreshSettings::WITHOUT_INDEX,
            suspected_drift: SuspectedDrift::default(),
            commit: None,
        };
        let outcome = handlers::plan::plan(&context, request, PlanKind::Ordinary).await.unwrap();
        assert!(!outcome.diagnostics.has_errors(), "{:?}", outcome.diagnostics);
        let diagnostics = identities.check(&outcome.saved, &configuration);
        (outcome.saved, diagnostics)
    }

    /// Validates and applies a plan, each in another session. Returns the name of the apply's
    /// session, or `None` if its checks refuse the plan.
    async fn apply(&self, saved: &SavedPlan) -> Option<&'static str> {
        let key = HmacKey::new([7; 32]);
        let bytes = saved.encode(&key).await.unwrap().bytes;
        let (context, _) = self.step(self.roles[1], "second");
        let validated = handlers::validate::validate(&context, &bytes, &key, Variables::new(), &[])
            .await
            .unwrap();
        assert!(validated.passes, "{:?}", validated.verdicts);
        let request = ApplyRequest {
            plan: PlanToApply::Saved { bytes: &bytes, verifier: &key },
            checked_out: None,
            run: RunId::from_stored("run"),
            principal: Principal::from_stored("ci"),
            approved_by: None,
            deadline: None,
            ephemeral: Variables::new(),
            waivers: &[],
            spill: None,
            timing: None,
        };
        let file = UnverifiedPlan::parse(&bytes).unwrap();
        let has_estate_roles = self.settings.contains("apply.role");
        let is_fixed = has_estate_roles && needs_fixed_session(file.contents_for_showing());
        let session = if is_fixed { FIXED_SESSION } else { RUN_SESSION };
        let (context, _) = self.step(self.roles[2], session);
        let outcome = handlers::apply::apply(&context, request, None, None).await.unwrap();
        assert_eq!(outcome.applied?.ending, Ending::Done);
        Some(session)
    }

    /// Plans and applies, and expects the next plan to have no changes.
    async fn deploy(&self) -> Deployed {
        let (saved, diagnostics) = self.plan("first").await;
        assert!(!diagnostics.has_errors(), "{diagnostics:?}");
        let session = self.apply(&saved).await.expect(&self.main);
        let (next, later) = self.plan("fourth").await;
        assert!(!next.plan.changes_anything() && later.is_empty(), "{:?}", next.plan.changes);
        let resource = next
            .plan
            .changes
            .resources
            .iter()
            .find(|change| &*change.address.resource.name == "a")
            .unwrap();
        Deployed {
            value: resource.after.attribute("input").unwrap().as_str().unwrap().to_owned(),
            warnings: diagnostics.iter().map(|warning| warning.detail.to_string()).collect(),
            session,
        }
    }

    /// The same estate with another expression.
    fn edited(self, expression: &str) -> Case {
        Case { main: Case::with_function_roles(expression).main, ..self }
    }

    async fn assert_stopped(&self, attribute: &str, remedy: &str) {
        let (_, diagnostics) = self.plan("first").await;
        let names_both = |text: &str| text.contains(attribute) && text.contains(remedy);
        let is_stopped = diagnostics
            .iter()
            .any(|diagnostic| diagnostic.is_error() && names_both(&diagnostic.detail));
        assert!(is_stopped, "{}\n{diagnostics:?}", self.main);
    }
}

struct Deployed {
    value: String,
    warnings: String,
    session: &'static str,
}

#[tokio::test]
async fn the_applying_role_is_planned_applied_and_reported() {
    for (case, role) in [
        (Case::with_function_roles(ISSUER_ARN), WRITER),
        (Case::with_estate_roles(ISSUER_ARN, WRITER), WRITER),
        (Case { may_read_roles: false, ..Case::with_estate_roles(ISSUER_ARN, WRITER) }, WRITER),
        (
            Case::with_estate_roles("one(data.aws_iam_session_context.me[*].issuer_arn)", WRITER),
            WRITER,
        ),
        (
            Case { may_read_roles: false, ..Case::with_estate_roles(ISSUER_ARN, OTHER_ACCOUNT) },
            OTHER_ACCOUNT,
        ),
    ] {
        let deployed = case.deploy().await;
        assert_eq!(deployed.value, role);
        assert!(deployed.warnings.contains(role), "{}", deployed.warnings);
    }
    assert_eq!(Case::with_estate_roles(ISSUER_ID, WRITER).deploy().await.value, "AROAWriter");
}

#[tokio::test]
async fn a_session_name_that_reaches_a_change_becomes_the_name_of_the_apply() {
    let session = "arn:aws:sts::111122223333:assumed-role/Writer/plumbline-fixed-session";
    let case = Case::with_estate_roles(ARN, WRITER);
    let deployed = case.deploy().await;
    assert_eq!(&*deployed.value, session);
    assert_eq!(deployed.session, FIXED_SESSION);
    // An object whose policy admits only this role session must stay accessible to later applies.
    let case = case.and("resource \"terraform_data\" \"unrelated\" {}");
    assert_eq!(case.deploy().await.session, FIXED_SESSION);

    let arn_digest = "sha256(one(data.aws_caller_identity.me[*].arn))";
    for expression in [&format!("sha256(\"${{{ARN}}} ${{{ISSUER_ARN}}}\")"), arn_digest] {
        let deployed = Case::with_estate_roles(expression, WRITER).deploy().await;
        assert_eq!(deployed.session, FIXED_SESSION, "{expression}");
    }
    let account = Case::with_estate_roles("data.aws_caller_identity.me.account_id", WRITER);
    assert_eq!(account.deploy().await.session, RUN_SESSION);
}

#[tokio::test]
async fn the_apply_refuses_a_placeholder_that_the_plan_could_not_detect() {
    let case = Case::with_function_roles("\"before\"");
    case.deploy().await;
    let case = case.edited("sha256(one(data.aws_caller_identity.me[*].user_id))");
    assert_eq!(case.apply(&case.plan("first").await.0).await, None);
}

#[tokio::test]
async fn a_caller_that_is_read_and_discarded_is_only_a_warning() {
    let settings = "apply.environment.AWS_ACCESS_KEY_ID = { secret = 'key' }".to_owned();
    let expression = format!("coalesce(\"{WRITER}\", {ISSUER_ARN})");
    let deployed = Case { settings, ..Case::with_function_roles(&expression) }.deploy().await;
    assert_eq!(deployed.value, WRITER);
    assert!(deployed.warnings.contains(ISSUER_ARN), "{}", deployed.warnings);
}

#[tokio::test]
async fn callers_of_other_clouds_stop_the_plan_if_their_credentials_differ() {
    let case = |expression: &str, settings: &str| {
        let case = Case { settings: settings.to_owned(), ..Case::with_function_roles(expression) };
        case.and(
            "data \"azurerm_client_config\" \"me\" {}\n\
             data \"google_client_openid_userinfo\" \"me\" {}\n",
        )
    };
    let object_id = "data.azurerm_client_config.me.object_id";
    let azure = "apply.environment.ARM_CLIENT_ID = 'writer'";
    case(object_id, azure).assert_stopped(object_id, "ARM_CLIENT_ID").await;
    // The planning principal may be named on purpose, to let it read.
    let expression = format!("[data.azurerm_client_config.me.tenant_id, \"{READER}\"]");
    assert!(case(&expression, azure).plan("first").await.1.is_empty());

    let email = "data.google_client_openid_userinfo.me.email";
    let google = "apply.environment.GOOGLE_CREDENTIALS = { secret = 'key' }";
    case(email, google).assert_stopped(email, "GOOGLE_CREDENTIALS").await;
    let impersonating = format!("{google}\nenvironment.GOOGLE_IMPERSONATE_SERVICE_ACCOUNT = 'one'");
    assert!(case(email, &impersonating).plan("first").await.1.is_empty());
}

#[tokio::test]
async fn the_account_and_unused_identities_are_not_refused() {
    let output = format!("output \"caller\" {{ value = {USER_ID} }}");
    for account in
        ["data.aws_caller_identity.me.account_id", "one(data.aws_caller_identity.me[*].account_id)"]
    {
        let deployed = Case::with_function_roles(account).deploy().await;
        assert_eq!(&*deployed.value, "111122223333");
        assert_eq!(&*deployed.warnings, "");
        let deployed = Case::with_function_roles(account).and(&output).deploy().await;
        assert!(deployed.warnings.contains("output.caller"), "{}", deployed.warnings);
        let deployed = Case::with_estate_roles(account, OTHER_ACCOUNT).deploy().await;
        assert_eq!(deployed.value, "444455556666");
        assert!(deployed.warnings.contains(OTHER_ACCOUNT), "{}", deployed.warnings);
    }
}

#[tokio::test]
async fn a_part_of_the_identity_that_cannot_be_known_stops_the_plan() {
    for expression in [USER_ID, "jsonencode(data.aws_caller_identity.me)"] {
        Case::with_estate_roles(expression, WRITER).assert_stopped(USER_ID, "issuer_id").await;
    }
    let deferred = "resource \"terraform_data\" \"first\" {}\n\
                    data \"aws_caller_identity\" \"late\" { depends_on = [terraform_data.first] }";
    let late = "data.aws_caller_identity.late.user_id";
    Case::with_estate_roles(late, WRITER).and(deferred).assert_stopped(late, "issuer_id").await;
    let hidden = format!("jsonencode([terraform_data.first.id, {USER_ID}])");
    Case::with_estate_roles(&hidden, WRITER)
        .and(deferred)
        .assert_stopped(USER_ID, "issuer_id")
        .await;
    let other_account = Case::with_estate_roles(ISSUER_ID, OTHER_ACCOUNT);
    other_account.assert_stopped(ISSUER_ID, "iam:GetRole").await;
    Case::with_function_roles(ARN).assert_stopped(ARN, "apply.role").await;
    let settings = "apply.environment.AWS_ACCESS_KEY_ID = { secret = 'key' }".to_owned();
    let with_keys = Case { settings, ..Case::with_function_roles(ISSUER_ARN) };
    with_keys.assert_stopped(ISSUER_ARN, "AWS_ACCESS_KEY_ID").await;
}

#[tokio::test]
async fn a_provider_that_assumes_a_role_keeps_it_unless_applying_chooses_it() {
    let provider = |blocks: &str| {
        format!(
            "locals {{ role = terraform.applying ? \"{WRITER}\" : \"{READER}\" }}\n\
             provider \"aws\" {{\n{blocks}\n}}\n"
        )
    };
    let case = |expression, blocks: &str| {
        Case::with_estate_roles(expression, WRITER).and(&provider(blocks))
    };
    let fixed = format!("assume_role {{\nrole_arn = \"{READER}\"\nsession_name = local.role\n}}");
    let (saved, diagnostics) = case(ISSUER_ARN, &fixed).plan("first").await;
    let input =
        saved.plan.changes.resources.iter().find_map(|change| change.after.attribute("input"));
    assert_eq!(input.unwrap().as_str(), Some(READER));
    assert_eq!(diagnostics.len(), 0);
    assert_eq!(case(ISSUER_ARN, "assume_role { role_arn = null }").deploy().await.value, WRITER);

    let chosen = "assume_role { role_arn = local.role }";
    let dynamic = "dynamic \"assume_role\" {\nfor_each = [1]\ncontent { role_arn = local.role }\n}";
    for blocks in [chosen, dynamic] {
        case(ISSUER_ARN, blocks).assert_stopped(ISSUER_ARN, "terraform.applying").await;
    }
    let output = format!("output \"runner\" {{ value = {ISSUER_ARN} }}\n");
    let (_, diagnostics) = case("\"unrelated\"", chosen).and(&output).plan("a").await;
    let summaries: Vec<_> = diagnostics.iter().map(|diagnostic| &diagnostic.summary).collect();
    assert_eq!(summaries, ["An output names the planning identity"]);
    let (_, diagnostics) = case("data.aws_caller_identity.me.account_id", chosen).plan("a").await;
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
}

#[tokio::test]
async fn each_profile_reports_its_applying_role() {
    let admin = "arn:aws:iam::111122223333:role/ci/Admin";
    let network = "arn:aws:iam::111122223333:role/ci/Network";
    for (profile, applying) in [("admin", admin), ("network", network)] {
        let provider = format!("provider \"aws\" {{ profile = \"{profile}\" }}\n");
        let mut case = Case::with_function_roles(ISSUER_ARN).and(&provider);
        case.settings = format!(
            "profiles.admin = {{ plan_role = '{READER}', apply_role = '{admin}' }}\n\
             profiles.network = {{ plan_role = '{READER}', apply_role = '{network}' }}"
        );
        let deployed = case.deploy().await;
        assert_eq!(deployed.value, applying);
        assert!(deployed.warnings.contains(applying), "{:?}", deployed.warnings);
    }
}
