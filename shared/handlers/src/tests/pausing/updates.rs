//! An update starts from the object's current state, even after a pause.

use super::{Fixture, PAST_THE_FIRST_THIRD, chain, errors};

#[tokio::test]
async fn an_update_keeps_what_was_added_during_the_apply() {
    for first_call in [1, PAST_THE_FIRST_THIRD] {
        let mut fixture = Fixture::new(10);
        fixture.apply(&chain(2, "note = \"old\"")).await;
        let plan = fixture.plan(&chain(2, "note = \"new\"")).await;
        fixture.world().added_by_next_call = Some("t1/".into());
        let mut outcome = fixture.invoke(&plan, first_call).await;
        assert_eq!(outcome.is_to_be_continued(), first_call > 1);
        if outcome.is_to_be_continued() {
            outcome = fixture.invoke(&plan, 1).await;
        }
        assert_eq!(errors(&outcome), "");
        assert_eq!(fixture.world().things["t1/"]["note"], "new");
        assert_eq!(fixture.world().sent_children["t1/"], "1");
    }
}

#[tokio::test]
async fn a_value_that_comes_back_in_another_order_refuses_no_replacement() {
    let mut fixture = Fixture::new(10);
    fixture.apply(&chain(1, "kind = \"old\"")).await;
    fixture.world().members = "abcde".into();
    fixture.apply(&chain(1, "kind = \"new\"")).await;
    assert!(fixture.world().things.contains_key("t0/new"));
}
