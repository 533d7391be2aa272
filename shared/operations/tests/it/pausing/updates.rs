//! Updates start from the object as it is now, also after a pause.

use super::{PAST_THE_FIRST_THIRD, Scene, chain, errors};

#[tokio::test]
async fn a_resumed_update_starts_from_its_own_read() {
    let mut scene = Scene::new(10);
    scene.apply(&chain(2, "note = \"old\"")).await;
    let plan = scene.plan(&chain(2, "note = \"new\"")).await;
    assert!(scene.invoke(&plan, PAST_THE_FIRST_THIRD).await.is_to_be_continued());
    scene.world().things.insert("child".into(), [("parent".into(), "t1/".into())].into());
    assert_eq!(errors(&scene.invoke(&plan, 1).await), "");
    assert_eq!(scene.world().things["t1/"]["note"], "new");
    assert_eq!(scene.world().sent_children["t1/"], "1");
}

#[tokio::test]
async fn a_value_that_comes_back_in_another_order_refuses_no_replacement() {
    let mut scene = Scene::new(10);
    scene.apply(&chain(1, "kind = \"old\"")).await;
    scene.world().members = "abcde".into();
    scene.apply(&chain(1, "kind = \"new\"")).await;
    assert!(scene.world().things.contains_key("t0/new"));
}
