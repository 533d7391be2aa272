//! A numbered list of things that the user has to do.

pub(super) struct Step {
    title: String,
    commands: Vec<String>,
}

impl Step {
    pub(super) fn new(
        title: impl Into<String>,
        commands: impl IntoIterator<Item = String>,
    ) -> Step {
        Step { title: title.into(), commands: commands.into_iter().collect() }
    }
}

pub(super) fn numbered(steps: impl IntoIterator<Item = Step>) -> String {
    let mut text = "\nNext steps, at the top of the repository:\n".to_owned();
    for (number, Step { title, commands }) in (1..).zip(steps) {
        text += &format!("\n{number}. {title}\n");
        text.extend(commands.iter().map(|command| format!("   {command}\n")));
    }
    text
}
