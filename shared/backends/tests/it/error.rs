//! Errors as the details of diagnostics.

use backends::error::sentence;

#[test]
fn names_that_a_sentence_begins_with_stay_as_they_are() {
    assert_eq!(sentence("nothing was done"), "Nothing was done.");
    assert_eq!(sentence("no, it was not!"), "No, it was not!");
    assert_eq!(sentence("pulled.tfstate is no state"), "pulled.tfstate is no state.");
    assert_eq!(sentence("s3://bucket/key: gone"), "s3://bucket/key: gone.");
    assert_eq!(sentence("test_thing.a has an object"), "test_thing.a has an object.");
    assert_eq!(sentence(""), ".");
}

#[test]
fn a_command_on_its_own_line_gets_no_full_stop() {
    assert_eq!(sentence("run:\n  plumb init"), "Run:\n  plumb init");
    assert_eq!(sentence("run:\n  plumb init\nand wait"), "Run:\n  plumb init\nand wait.");
}
