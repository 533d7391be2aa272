//! The page of one resource: its names, drift, history and attributes.

use super::document::Sends;
use super::estate::{Listing, listing};
use super::findings::{FindingForms, FindingList};
use super::html::{Budget, pill, section, time};
use super::run_list::table;
use super::site::{Link, ServedPage, Site};
use crate::findings::Finding;
use crate::product::COMMAND;
use crate::run_report::Tone;
use maud::{Markup, html};

/// The content of a resource's page. Sensitive values must already be masked.
#[derive(Clone, Debug, Default)]
pub struct ResourcePage {
    pub estate: String,
    pub address: String,
    /// A condition such as `tainted` or `removed`.
    pub warning: Option<&'static str>,
    /// Labels with values, such as the ID and the ARN.
    pub facts: Vec<(&'static str, String)>,
    /// When the records were read, in seconds since the epoch.
    pub as_of: i64,
    pub findings: Vec<Finding>,
    /// The resource's changes, newest first.
    pub history: Vec<HistoryRow>,
    /// The number of changes that `history` leaves out.
    pub earlier_changes: usize,
    /// The names and values of the attributes.
    pub attributes: Listing<(String, String)>,
}

/// One change of a resource's record.
#[derive(Clone, Debug, Default)]
pub struct HistoryRow {
    /// The time of the change, in seconds since the epoch.
    pub time: i64,
    /// The kind of change, in a word or two.
    pub kind: &'static str,
    /// The names of the changed attributes.
    pub attributes: Vec<String>,
    /// Who started the run, if that is known.
    pub author: Option<String>,
    pub approver: Option<String>,
    /// The other people whose commits the run has applied.
    pub commit_authors: Vec<String>,
    /// Whether the change was made outside Plumbline, and the run only recorded it.
    pub is_found: bool,
    /// The commit, the pull request and the run.
    pub links: Vec<Link>,
}

impl Site {
    /// The page of a resource.
    pub fn resource_page(&self, resource: &ResourcePage, forms: FindingForms<'_>) -> ServedPage {
        let mut budget = Budget(self.options.room);
        let ResourcePage { estate, address, findings, .. } = resource;
        let list = FindingList { estate, served: Some((self, forms)) };
        let content = html! {
            header {
                div class="title" {
                    h1 { (address) }
                    @if let Some(warning) = resource.warning { (pill(Tone::Bad, warning)) }
                }
                (self.links(&[Link::estate(&format!("Estate {estate}"), estate)]))
            }
            main id="main" {
                (section("identity", "Identity", html! {
                    p class="note" { "As of " (time(resource.as_of)) }
                    dl class="facts" {
                        @for (label, value) in &resource.facts {
                            div { dt { (label) } dd { code { (value) } } }
                        }
                    }
                }))
                (section("drift", "Drift", html! {
                    @if findings.is_empty() {
                        p class="empty" { "No drift check has an open finding for this resource." }
                    }
                    (list.urgent(findings, &mut budget))
                    (list.quiet(findings, &mut budget))
                }))
                (section("history", "History", self.record_history(resource, &mut budget)))
                (section("attributes", "Attributes", attributes(resource, &mut budget)))
            }
        };
        let sends = if findings.is_empty() { Sends::Nothing } else { Sends::Form };
        self.page(&format!("{address} · {estate} · Plumbline"), sends, &content)
    }

    fn record_history(&self, resource: &ResourcePage, budget: &mut Budget) -> Markup {
        if resource.history.is_empty() {
            return html! { p class="empty" { "The history has no change of this resource yet." } };
        }
        let columns = ["When", "What changed", "Who", "Source"];
        let rows = table("history", &columns, &resource.history, budget, |row| {
            html! {
                tr {
                    td { span class="y" { (time(row.time)) } }
                    td {
                        (row.kind)
                        @for (position, name) in row.attributes.iter().enumerate() {
                            @if position > 0 { "," } " " code { (name) }
                        }
                    }
                    td {
                        @match &row.author {
                            Some(author) if row.is_found => {
                                span class="y" { "unknown, recorded by a run of " (author) }
                            }
                            Some(author) => { (author) }
                            None => { span class="y" { "unknown" } }
                        }
                        @if !row.is_found {
                            @if !row.commit_authors.is_empty() {
                                ", with commits by " (row.commit_authors.join(", "))
                            }
                            @if let Some(approver) = &row.approver {
                                span class="y" { ", approved by " (approver) }
                            }
                        }
                    }
                    td { span class="y" { @for link in &row.links { (self.link(link)) " " } } }
                }
            }
        });
        html! {
            (rows)
            @if resource.earlier_changes > 0 {
                p class="note" {
                    (resource.earlier_changes) " more in " code { (COMMAND) " state history" } "."
                }
            }
        }
    }
}

fn attributes(resource: &ResourcePage, budget: &mut Budget) -> Markup {
    listing(&resource.attributes, None, |attributes| {
        table("attributes", &["Name", "Value"], attributes, budget, |(name, value)| {
            html! {
                tr { th scope="row" { code { (name) } } td { code class="value" { (value) } } }
            }
        })
    })
}
