//! The dependencies between a deployment's estates, as the board or a pull request has them.

use project_settings::EstateTable;
use run_model::board::Board;
use run_model::deployment::Deployment;
use run_model::reference::EstateReference;
use run_model::source::Commit;
use run_store::board::BoardStore;
use run_store::states::{RunStateError, RunStates};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Marks a declaration in a pull request, which overrides that of the branch.
const PROPOSED: i64 = i64::MAX;

type Estates = BTreeSet<EstateReference>;

/// The upstream estates of every estate that has some.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Graph {
    estates: BTreeMap<EstateReference, Upstream>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Upstream {
    /// The upstream estates that `depends_on` declares.
    declared: Estates,
    /// [`PROPOSED`] or zero.
    declared_at: i64,
    /// The upstream estates whose remote state this estate's plans have read.
    read: Estates,
}

/// The direct dependencies of an estate, in both directions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Dependencies {
    /// The estates that this estate depends on directly.
    pub upstream: Vec<Dependency>,
    /// The estates that depend directly on this estate.
    pub downstream: Vec<Dependency>,
}

/// The other end of a dependency.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Dependency {
    /// The estate.
    pub estate: String,
    /// Whether `depends_on` declares the dependency.
    pub declared: bool,
    /// Whether a plan has read the upstream estate's outputs.
    pub read: bool,
}

impl Upstream {
    fn all(&self) -> impl Iterator<Item = &EstateReference> {
        self.declared.union(&self.read)
    }

    /// Describes this estate's dependency on `upstream`: whether it is declared, read, or both.
    /// `other` is the estate to name in the result: the upstream one when listing dependencies, and
    /// the downstream one when listing dependents.
    fn dependency(&self, upstream: &EstateReference, other: &EstateReference) -> Dependency {
        Dependency {
            estate: other.0.to_string(),
            declared: self.declared.contains(upstream),
            read: self.read.contains(upstream),
        }
    }
}

impl Graph {
    /// It lacks the estates that the deployment no longer has.
    pub fn from_board(board: &Board, deployment: &Deployment) -> Graph {
        let mut graph = Graph::default();
        for (name, declared, read) in board.dependencies() {
            if !declared.is_empty() || !read.is_empty() {
                let entry =
                    Upstream { declared: declared.clone(), declared_at: 0, read: read.clone() };
                graph.estates.insert(name.clone(), entry);
            }
        }
        graph.within(deployment)
    }

    /// Like [`Graph::from_board`], with one request.
    pub async fn read(states: &RunStates, deployment: &Deployment) -> Result<Graph, RunStateError> {
        Ok(Graph::from_board(&BoardStore::new(states).read_or_empty().await?, deployment))
    }

    fn within(mut self, deployment: &Deployment) -> Graph {
        let exists = |estate: &EstateReference| deployment.estates.contains_key(estate.0.as_str());
        self.estates.retain(|estate, upstream| {
            upstream.declared.retain(exists);
            upstream.read.retain(|other| exists(other) && other != estate);
            exists(estate)
        });
        self
    }

    /// Takes over a pull request's `depends_on` settings. Returns only those that it changes.
    pub(super) fn propose(
        &mut self,
        deployment: &Deployment,
        commit: &Commit,
        tables: &BTreeMap<String, EstateTable>,
    ) -> Graph {
        for (estate, declared) in declarations(deployment, commit, tables) {
            let upstream = self.estates.entry(estate).or_default();
            if upstream.declared != declared {
                upstream.declared = declared;
                upstream.declared_at = PROPOSED;
            }
        }
        let changed = self.estates.iter().filter(|(_, entry)| entry.declared_at == PROPOSED).map(
            |(estate, entry)| (estate.clone(), Upstream { read: Estates::new(), ..entry.clone() }),
        );
        Graph { estates: changed.collect() }
    }

    /// Adds the reads of a pull request, and takes over its declarations.
    pub(super) fn with_proposed(mut self, proposed: &Graph, deployment: &Deployment) -> Graph {
        for (estate, new) in &proposed.estates {
            let entry = self.estates.entry(estate.clone()).or_default();
            entry.read.extend(new.read.iter().cloned());
            if new.declared_at == PROPOSED {
                entry.declared = new.declared.clone();
                entry.declared_at = PROPOSED;
            }
        }
        self.within(deployment)
    }

    pub(super) fn add_reads(&mut self, estate: &EstateReference, read: &Estates) {
        self.estates.entry(estate.clone()).or_default().read.extend(read.iter().cloned());
    }

    /// The estates that an estate depends on directly.
    pub fn upstream(&self, estate: &EstateReference) -> Estates {
        self.estates.get(estate).into_iter().flat_map(Upstream::all).cloned().collect()
    }

    /// Whether the plans of `estate` have read the outputs of `upstream`.
    pub(super) fn has_read(&self, estate: &EstateReference, upstream: &EstateReference) -> bool {
        self.estates.get(estate).is_some_and(|entry| entry.read.contains(upstream))
    }

    /// Whether `estate` depends directly on `upstream`.
    pub(super) fn depends_on(&self, estate: &EstateReference, upstream: &EstateReference) -> bool {
        self.has_read(estate, upstream)
            || self.estates.get(estate).is_some_and(|entry| entry.declared.contains(upstream))
    }

    /// The estates that depend on an estate, directly or not.
    pub(crate) fn all_downstream(&self, estate: &EstateReference) -> Estates {
        reachable(estate, &self.edges(Upstream::all, Direction::Down))
            .into_iter()
            .cloned()
            .collect()
    }

    /// Sorts estates so that each comes after those that it depends on. In a cycle, the dependency
    /// that leads back to the first visited estate is ignored.
    pub fn in_order(&self, estates: &Estates) -> Vec<EstateReference> {
        let mut entered = BTreeSet::new();
        let mut sorted = Vec::new();
        let mut stack: Vec<_> = estates.iter().rev().map(|estate| (estate, false)).collect();
        while let Some((estate, has_upstream_sorted)) = stack.pop() {
            if has_upstream_sorted {
                sorted.extend(estates.get(estate).cloned());
            } else if entered.insert(estate) {
                stack.push((estate, true));
                let upstream = self.estates.get(estate).into_iter().flat_map(Upstream::all);
                stack.extend(upstream.map(|other| (other, false)));
            }
        }
        sorted
    }

    /// All direct and indirect upstream estates that a run of this estate waits for, the nearest
    /// first. If two estates depend on each other, only a one-way `depends_on` orders them, so that
    /// they never wait for each other.
    pub(super) fn predecessors(&self, estate: &EstateReference) -> Vec<EstateReference> {
        let in_cycle = self.all_downstream(estate);
        let declared = |direction| -> BTreeSet<&EstateReference> {
            let edges = self.edges(|upstream| upstream.declared.iter(), direction);
            reachable(estate, &edges).into_iter().collect()
        };
        let before = declared(Direction::Up);
        let after = declared(Direction::Down);
        reachable(estate, &self.edges(Upstream::all, Direction::Up))
            .into_iter()
            .filter(|estate| {
                !in_cycle.contains(*estate) || before.contains(estate) && !after.contains(estate)
            })
            .cloned()
            .collect()
    }

    /// The direct dependencies of an estate.
    pub fn dependencies(&self, estate: &EstateReference) -> Dependencies {
        let entries = self.estates.get(estate).into_iter();
        let upstream =
            entries.flat_map(|entry| entry.all().map(|other| entry.dependency(other, other)));
        let downstream = self
            .estates
            .iter()
            .filter(|(other, _)| self.depends_on(other, estate))
            .map(|(other, its)| its.dependency(estate, other));
        Dependencies { upstream: upstream.collect(), downstream: downstream.collect() }
    }

    fn edges<'g, I: Iterator<Item = &'g EstateReference>>(
        &'g self,
        upstream: impl Fn(&'g Upstream) -> I,
        direction: Direction,
    ) -> Edges<'g> {
        let mut edges = Edges::new();
        for (estate, entry) in &self.estates {
            for other in upstream(entry) {
                let (from, to) = match direction {
                    Direction::Up => (estate, other),
                    Direction::Down => (other, estate),
                };
                edges.entry(from).or_default().push(to);
            }
        }
        edges
    }
}

#[derive(Clone, Copy)]
enum Direction {
    Up,
    Down,
}

type Edges<'g> = BTreeMap<&'g EstateReference, Vec<&'g EstateReference>>;

/// The other estates that can be reached from one, the nearest first.
fn reachable<'g>(from: &EstateReference, edges: &Edges<'g>) -> Vec<&'g EstateReference> {
    let next = |estate: &EstateReference| edges.get(estate).into_iter().flatten().copied();
    let mut open: VecDeque<&EstateReference> = next(from).collect();
    let mut seen = BTreeSet::new();
    let mut reached = Vec::new();
    while let Some(estate) = open.pop_front() {
        if estate != from && seen.insert(estate) {
            reached.push(estate);
            open.extend(next(estate));
        }
    }
    reached
}

/// The `depends_on` settings in a commit's `plumb.toml`, for the estates that follow its branch.
pub(crate) fn declarations(
    deployment: &Deployment,
    commit: &Commit,
    tables: &BTreeMap<String, EstateTable>,
) -> BTreeMap<EstateReference, Estates> {
    let parse_name = |name: &str| EstateReference::try_from(name.to_owned()).ok();
    let mut declarations = BTreeMap::new();
    for (name, _) in deployment.following(&commit.repository, &commit.branch) {
        let Some((estate, table)) = parse_name(name).zip(tables.get(name)) else { continue };
        let deployed =
            table.depends_on.iter().filter(|name| deployment.estates.contains_key(*name));
        declarations.insert(estate, deployed.filter_map(|name| parse_name(name)).collect());
    }
    declarations
}
