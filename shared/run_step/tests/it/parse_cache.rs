//! The reuse of parsed settings between the steps of one process.

use engine_model::record_format::key::EstateName;
use run_step::environment::function::find_estate;
use run_step::parse_cache::ParseCache;

#[test]
fn a_text_is_parsed_again_only_if_it_has_changed_or_is_invalid() {
    let cache = ParseCache::<u8>::new();
    let mut parsed = Vec::new();
    for text in ["1", "1", "2", "x", "x", "2", "1"] {
        let number = cache.get_or_parse(text, |input| {
            parsed.push(text);
            input.parse::<u8>()
        });
        assert_eq!(number, text.parse::<u8>());
    }
    assert_eq!(parsed, ["1", "2", "x", "x", "1"]);
}

#[test]
fn an_environment_is_found_by_its_files_although_plumb_toml_is_unchanged() {
    let root = tempfile::tempdir().unwrap();
    let project = "[estates.'app-{env}']\ndirectory = 'app/{env}'\n";
    std::fs::write(root.path().join("plumb.toml"), project).unwrap();
    for environment in ["staging", "production"] {
        let directory = root.path().join("app").join(environment);
        std::fs::create_dir_all(&directory).unwrap();
        std::fs::write(directory.join("main.tf"), "").unwrap();
        let name = format!("app-{environment}");
        let lookup = find_estate(root.path().to_owned(), &EstateName::new(&name).unwrap());
        assert_eq!(lookup.unwrap().directory, directory);
    }
}
