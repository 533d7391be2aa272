//! Tests that plan and apply through the handlers. They share the program of the unit tests, which
//! saves linking a second one.

mod large_results;
mod nested_drift;
mod outage;
mod pausing;
mod requests;
mod saved_plans;
mod usual_requests;
