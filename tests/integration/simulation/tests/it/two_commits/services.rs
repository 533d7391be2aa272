//! Two branches each deploy, add or remove one service of a `for_each` or a `count`, or point it at
//! another. Their plans must both apply unless they meet in one service, and may never leave an
//! object that refers to a deleted one.

use super::cloud::{Cloud, ID_PREFIX, text};
use super::estate::MemoryEstate;
use super::files::Files;
use super::oracle::{Checked, Fault, require};
use super::repository::{Checkout, NewCommit, Repository};
use super::stories::{block, files};
use super::{Findings, seeds};
use simulation::dice::Dice;
use std::collections::{BTreeMap, BTreeSet};

type Key = usize;

#[derive(Clone, Copy, Debug, PartialEq)]
struct Service {
    /// A new image replaces the service's task.
    image: u64,
    size: u64,
    /// The service whose task it uses.
    task: Key,
}

type Services = BTreeMap<Key, Service>;

/// How the block of services gets its instances.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Repetition {
    SameMap,
    Tasks,
    KeysOfTasks,
    NumberOfTasks,
}

/// How a service gets the ID of its task.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Route {
    Direct,
    DataSource,
    ModuleOfTasks,
    ModuleOfServices,
    /// A map of all IDs, which does not show the key.
    Loop,
}

#[derive(Clone, Copy, Debug)]
struct Layout {
    repetition: Repetition,
    route: Route,
    /// Whether each service also has `depends_on` for a block that no branch changes.
    waits: bool,
}

#[derive(Clone, Copy, Debug)]
enum Edit {
    Deploy(Key, u64),
    Resize(Key, u64),
    Add(Key),
    Remove(Key),
    Point(Key, Key),
}

impl Edit {
    fn draw(dice: &mut Dice) -> Edit {
        let key = dice.below(3);
        match dice.below(8) {
            0..=2 => Edit::Deploy(key, 1 + dice.roll() % 1000),
            3 => Edit::Resize(key, 1 + dice.roll() % 1000),
            4 | 5 => Edit::Add(3 + dice.below(2)),
            6 => Edit::Remove(key),
            _ => Edit::Point(key, (key + 1 + dice.below(2)) % 3),
        }
    }

    /// The services that it concerns.
    fn keys(self) -> BTreeSet<Key> {
        match self {
            Edit::Deploy(key, _) | Edit::Resize(key, _) | Edit::Add(key) | Edit::Remove(key) => {
                [key].into()
            }
            Edit::Point(key, task) => [key, task].into(),
        }
    }

    /// `None` if it does not fit the services.
    fn on(self, services: &Services) -> Option<Services> {
        let mut next = services.clone();
        match self {
            Edit::Deploy(key, image) => next.get_mut(&key)?.image = image,
            Edit::Resize(key, size) => next.get_mut(&key)?.size = size,
            Edit::Add(key) => next.extend([(key, Service { image: 0, size: 0, task: key })]),
            Edit::Remove(key) => next.retain(|other, _| *other != key),
            Edit::Point(key, task) => next.get_mut(&key)?.task = task,
        }
        next.values().all(|service| next.contains_key(&service.task)).then_some(next)
    }
}

impl Layout {
    fn draw(dice: &mut Dice) -> Layout {
        use Repetition::{KeysOfTasks, NumberOfTasks, SameMap, Tasks};
        use Route::{DataSource, Direct, Loop, ModuleOfServices, ModuleOfTasks};
        Layout {
            repetition: [SameMap, Tasks, KeysOfTasks, NumberOfTasks][dice.below(4)],
            route: [Direct, DataSource, ModuleOfTasks, ModuleOfServices, Loop][dice.below(5)],
            waits: dice.happens(300),
        }
    }

    /// A `count` cannot skip a key.
    fn can_express(self, services: &Services) -> bool {
        self.repetition != Repetition::NumberOfTasks
            || services.keys().copied().eq(0..services.len())
    }

    fn files(self, services: &Services) -> Files {
        let is_counted = self.repetition == Repetition::NumberOfTasks;
        let (all, key) = if is_counted {
            ("count = length(local.all)", "count.index")
        } else {
            ("for_each = local.all", "each.key")
        };
        let tasks = if self.route == Route::ModuleOfTasks { "module.task" } else { "PLAIN.task" };
        let repeated = match self.repetition {
            Repetition::SameMap => all.to_owned(),
            Repetition::Tasks => format!("for_each = {tasks}"),
            Repetition::KeysOfTasks => format!("for_each = toset(keys({tasks}))"),
            Repetition::NumberOfTasks => format!("count = length({tasks})"),
        };
        let settings = format!("local.all[{key}]");
        let direct = format!("{tasks}[{settings}.task].id");

        let mut members = String::new();
        for (key, Service { image, size, task }) in services {
            members += &format!("{key} = {{ image = {image}, size = {size}, task = {task} }}\n");
        }
        let mut root = format!("locals {{\nall = {{\n{members}}}\n}}\n");
        root += &block("resource PLAIN listener", &["tag = \"listener\""]);
        let id = match self.route {
            Route::DataSource => {
                // Without the local value, one new task would defer the reads of all instances.
                root += "locals { tasks = PLAIN.task }\n";
                let argument = format!("a = local.tasks[{settings}.task].id");
                root += &block(
                    "data DOCUMENT task",
                    &[&repeated.replace("PLAIN.task", "local.tasks"), &argument],
                );
                format!("trimsuffix(data.DOCUMENT.task[{key}].json, \",\")")
            }
            Route::Loop => {
                root += "locals { ids = { for key, task in PLAIN.task : key => task.id } }\n";
                format!("local.ids[{settings}.task]")
            }
            Route::Direct | Route::ModuleOfTasks | Route::ModuleOfServices => direct,
        };
        let task =
            [all, &format!("tag = \"task-${{{key}}}\""), &format!("generation = {settings}.image")];
        root += &object("task", &task, self.route == Route::ModuleOfTasks);
        let service = [
            repeated.as_str(),
            &format!("tag = \"service-${{{key}}}\""),
            &format!("a = {id}"),
            &format!("b = {settings}.size"),
            if self.waits { "depends_on = [PLAIN.listener]" } else { "" },
        ];
        root += &object("service", &service, self.route == Route::ModuleOfServices);

        let mut module = String::from("output id { value = aws_network_interface.x.id }\n");
        let mut arguments = String::new();
        for name in ["tag", "a", "b", "generation"] {
            module += &format!("variable {name} {{ default = null }}\n");
            arguments += &format!("{name} = var.{name}\n");
        }
        module += &block("resource aws_network_interface x", &[&arguments]);
        let mut files = files(&root);
        files.insert("m/main.tf".into(), module);
        files
    }
}

/// A resource, or a call of the module that wraps one.
fn object(name: &str, lines: &[&str], is_module: bool) -> String {
    if is_module {
        block(&format!("module {name}"), &[&["source = \"./m\""], lines].concat())
    } else {
        block(&format!("resource PLAIN {name}"), lines)
    }
}

/// Reads the services back from the cloud's objects.
fn services_in(cloud: &Cloud) -> Result<Services, (Fault, String)> {
    let key_of = |object, kind| text(object, "tag")?.strip_prefix(kind)?.parse::<Key>().ok();
    let number = |object, name| text(object, name).unwrap().parse::<u64>().unwrap();
    let mut images = BTreeMap::new();
    for object in cloud.objects.values() {
        if let Some(key) = key_of(object, "task-") {
            let twin = images.insert(key, number(object, "generation"));
            require(twin.is_none(), Fault::TwoRecords, key)?;
        }
    }
    let mut services = Services::new();
    for object in cloud.objects.values() {
        let Some(key) = key_of(object, "service-") else { continue };
        let id = text(object, "a").unwrap();
        assert!(id.starts_with(ID_PREFIX), "{id}");
        let task = cloud.objects.get(&id).ok_or((Fault::ObjectRefersToDeleted, id))?;
        let task = key_of(task, "task-").unwrap();
        let image = images.remove(&key).ok_or((Fault::LostChange, format!("task {key}")))?;
        services.insert(key, Service { image, size: number(object, "b"), task });
    }
    require(images.is_empty(), Fault::LostChange, format!("the services of {images:?}"))?;
    Ok(services)
}

async fn check(seed: u64) -> Checked {
    let mut dice = Dice::new(seed);
    let layout = Layout::draw(&mut dice);
    let base = Services::from_iter((0..3).map(|task| (task, Service { image: 0, size: 0, task })));
    let edits = [(); 2].map(|()| {
        std::iter::repeat_with(|| Edit::draw(&mut dice))
            .find(|edit| edit.on(&base).is_some_and(|services| layout.can_express(&services)))
            .unwrap()
    });
    let is_at_once = dice.happens(400);
    let checkout = [Checkout::Full, Checkout::Shallow, Checkout::ShallowJob][dice.below(3)];
    println!("{layout:?}, {edits:?}, {checkout:?}, at once: {is_at_once}");

    let [left, right] = edits.map(|edit| layout.files(&edit.on(&base).unwrap()));
    let commits = [
        NewCommit {
            branch: "main".into(),
            parents: Vec::new(),
            time: 1,
            files: layout.files(&base),
        },
        NewCommit { branch: "left".into(), parents: vec![0], time: 2, files: left },
        NewCommit { branch: "right".into(), parents: vec![0], time: 3, files: right },
    ];
    let repository = Repository::new(&commits);
    let estate = MemoryEstate::new(dice.fork());
    let plan = async |index: usize| {
        let commit = repository.check_out(index, checkout);
        estate.plan_commit(&commits[index].files, Some(commit)).await.0
    };
    assert_eq!(estate.apply(&plan(0).await).await, []);
    let saved = [plan(1).await, plan(2).await];
    let refusals = if is_at_once {
        estate.apply_at_once(&saved).await
    } else {
        [estate.apply(&saved[0]).await, estate.apply(&saved[1]).await]
    };

    let actual = services_in(&estate.cloud())?;
    let merged = edits.iter().try_fold(base.clone(), |services, edit| edit.on(&services));
    let mut expected = Some(base);
    for (edit, refusals) in edits.iter().zip(&refusals) {
        if refusals.is_empty() {
            expected = expected.and_then(|services| edit.on(&services));
        }
    }
    require(expected.as_ref() == Some(&actual), Fault::LostChange, format!("{actual:?}"))?;
    let are_independent = edits[0].keys().is_disjoint(&edits[1].keys())
        && merged.is_some_and(|services| layout.can_express(&services))
        && layout.route != Route::Loop;
    let both_apply = refusals.iter().all(Vec::is_empty);
    require(both_apply || !are_independent, Fault::NeedlessRefusal, format!("{refusals:?}"))
}

#[tokio::test]
async fn services_of_one_block_deploy_independently() {
    let mut findings = Findings::default();
    for seed in seeds(0..40) {
        findings.add(seed, Box::pin(check(seed)).await);
    }
    findings.assert_empty();
}
