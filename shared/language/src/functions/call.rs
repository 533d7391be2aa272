//! The definition of a built-in function, and the calling rules that all of them share.

use super::FunctionContext;
use super::failure::{CallError, Failure};
use super::limits::check_length;
use values::convert::convert;
use values::{Marks, Type, Value};

/// A built-in function: its signature and its implementation.
pub struct Function {
    /// The name, without the `core::` prefix.
    pub name: &'static str,
    /// A description for `plumb metadata functions` and editors.
    pub description: &'static str,
    /// The required parameters.
    pub parameters: &'static [Parameter],
    /// The parameter that takes all further arguments, if the function is variadic.
    pub variadic: Option<&'static Parameter>,
    /// The declared return type, which `plumb metadata functions` shows. A call may return a more
    /// specific type.
    pub returns: ParameterType,
    result_type: Option<ResultType>,
    maybe_null: bool,
    unpredictable: bool,
    body: Body,
}

/// Computes the type of a function's result from its arguments.
type ResultType = fn(&[Value]) -> Result<Type, Failure>;

/// One parameter of a function.
pub struct Parameter {
    /// The name, as shown in error messages.
    pub name: &'static str,
    /// The type that arguments are converted to.
    pub ty: ParameterType,
    /// Whether null is accepted. Otherwise it is an error.
    pub allow_null: bool,
    /// Whether the implementation receives unknown arguments. Otherwise they make the result
    /// unknown.
    pub allow_unknown: bool,
    /// Whether the implementation receives arguments of unknown type. Otherwise they make the
    /// result's type unknown.
    pub allow_dynamic: bool,
    /// Whether the implementation receives marked arguments. Otherwise the marks are moved to the
    /// result.
    pub allow_marked: bool,
    /// With `allow_marked`: whether the argument's marks are copied to the result if an unknown
    /// argument skips the implementation.
    pub keep_marks: bool,
    /// A description of the parameter. Empty if the name says enough.
    pub description: &'static str,
}

/// The types that occur in signatures.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ParameterType {
    /// any type
    Any,
    /// `bool`
    Bool,
    /// `number`
    Number,
    /// `string`
    String,
    /// `list(any)`
    List,
    /// `list(bool)`
    ListOfBool,
    /// `list(number)`
    ListOfNumber,
    /// `list(string)`
    ListOfString,
    /// `list(list(any))`
    ListOfList,
    /// `set(any)`
    Set,
    /// `set(string)`
    SetOfString,
    /// `map(any)`
    Map,
    /// `map(list(string))`
    MapOfListOfString,
}

/// A call has too few or too many arguments.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ArityError {
    /// A required argument is missing.
    #[error(
        "Function {function:?} expects{} {required} argument(s). Missing value for {missing:?}.",
        if *.variadic { " at least" } else { "" }
    )]
    NotEnough {
        /// The function's name, as written in the call.
        function: String,
        /// The number of required arguments.
        required: usize,
        /// Whether the function accepts further arguments.
        variadic: bool,
        /// The first parameter without an argument.
        missing: String,
    },
    /// There are more arguments than parameters.
    #[error("Function {function:?} expects only {allowed} argument(s).")]
    TooMany {
        /// The function's name, as written in the call.
        function: String,
        /// The number of parameters, which is also the index of the first extra argument.
        allowed: usize,
    },
}

pub(super) type Implementation =
    fn(&FunctionContext<'_>, &[Value], &Type) -> Result<Value, Failure>;

enum Body {
    /// Computes the result from the checked arguments and the result's type.
    Native(Implementation),
    /// The evaluator implements the function, because it needs expressions, templates or references
    /// rather than values: `try`, `can`, `convert`, `templatefile`, `templatestring` and `type`.
    /// These have only a signature here, and [`Function::call`] returns an error for them.
    Special,
}

impl Function {
    /// A function whose result is never null.
    pub(super) const fn new(
        name: &'static str,
        description: &'static str,
        parameters: &'static [Parameter],
        returns: ParameterType,
        implementation: Implementation,
    ) -> Function {
        Function {
            name,
            description,
            parameters,
            variadic: None,
            returns,
            result_type: None,
            maybe_null: false,
            unpredictable: false,
            body: Body::Native(implementation),
        }
    }
    /// A function that the evaluator implements.
    pub(super) const fn special(
        name: &'static str,
        description: &'static str,
        parameters: &'static [Parameter],
        returns: ParameterType,
    ) -> Function {
        Function {
            name,
            description,
            parameters,
            variadic: None,
            returns,
            result_type: None,
            maybe_null: true,
            unpredictable: false,
            body: Body::Special,
        }
    }
    pub(super) const fn variadic(mut self, parameter: &'static Parameter) -> Function {
        self.variadic = Some(parameter);
        self
    }
    /// The same signature with another dialect's implementation.
    pub(super) const fn implemented_by(mut self, implementation: Implementation) -> Function {
        self.body = Body::Native(implementation);
        self
    }
    /// Computes the result's type from the arguments, which may be unknown.
    pub(super) const fn typed_by(mut self, result_type: ResultType) -> Function {
        self.result_type = Some(result_type);
        self
    }
    /// Declares that the result may be null, so an unknown result is not refined as non-null.
    pub(super) const fn maybe_null(mut self) -> Function {
        self.maybe_null = true;
        self
    }
    /// Declares that every call returns a different result, which is therefore unknown while
    /// planning.
    pub(super) const fn unpredictable(mut self) -> Function {
        self.unpredictable = true;
        self
    }

    /// Whether the same arguments always give the same result. Files can change, and templates can
    /// call any function.
    pub(crate) fn is_repeatable(&self) -> bool {
        !self.unpredictable && !self.name.starts_with("file") && !self.name.starts_with("template")
    }
    /// The parameter for the argument at `index`, or `None` if the function does not take that
    /// many.
    pub fn parameter(&self, index: usize) -> Option<&'static Parameter> {
        self.parameters.get(index).or(self.variadic)
    }
    /// Checks the number of arguments. `called_as` is the function's name as written in the call.
    ///
    /// # Errors
    /// If there are too few or too many, with Terraform's message.
    pub fn check_arity(&self, called_as: &str, arguments: usize) -> Result<(), ArityError> {
        let names: Vec<&str> = self.parameters.iter().map(|parameter| parameter.name).collect();
        check_arity(called_as, arguments, &names, self.variadic.is_some())
    }

    /// Calls the function. Arguments are converted to the parameters' types. Unless a parameter
    /// says otherwise, null is an error, an unknown argument makes the result unknown, and marks
    /// move to the result.
    ///
    /// # Errors
    /// If an argument is invalid or the function fails. A wrong number of arguments fails too, but
    /// [`Function::check_arity`] gives a better error for that, so call it first.
    pub fn call(
        &self,
        context: &FunctionContext<'_>,
        arguments: &[Value],
    ) -> Result<Value, CallError> {
        self.invoke(context, arguments).map_err(CallError::from)
    }

    /// Like [`Function::call`], with an error that says whether `try` may catch it.
    pub(crate) fn invoke(
        &self,
        context: &FunctionContext<'_>,
        arguments: &[Value],
    ) -> Result<Value, Failure> {
        let Body::Native(implementation) = self.body else {
            return Err(Failure::other("this function is called through the evaluator only"));
        };
        self.check_arity(self.name, arguments.len()).map_err(|e| Failure::other(e.to_string()))?;
        let mut converted = Vec::with_capacity(arguments.len());
        for (index, argument) in arguments.iter().enumerate() {
            converted.push(match self.parameter(index) {
                Some(parameter) => parameter.ty.convert(argument, index)?,
                None => argument.clone(),
            });
        }

        let mut marks = Marks::NONE;
        let mut unknown = false;
        let mut dynamic = false;
        for (index, argument) in converted.iter_mut().enumerate() {
            let Some(parameter) = self.parameter(index) else { continue };
            if !parameter.allow_marked && !argument.deep_marks().is_empty() {
                // Leave these marks on the element that has them. On the result, they would hide or
                // withhold the other elements too.
                let local = Marks::CONCEALED | Marks::WITHHELD;
                let is_kept = local.contains(argument.deep_marks()) && self.selects_elements();
                marks = marks | if is_kept { argument.marks() } else { argument.deep_marks() };
                *argument = if is_kept { argument.unmark() } else { argument.unmark_deep() };
            }
            // After an argument of unknown type, later arguments are not checked for null.
            if !dynamic {
                if argument.is_null() && !parameter.allow_null {
                    return Err(Failure::argument(index, "argument must not be null"));
                }
                dynamic = !parameter.allow_dynamic && argument.ty() == Type::Dynamic;
            }
            unknown |= !parameter.allow_unknown && !argument.is_known();
        }
        if unknown && !dynamic {
            for (index, argument) in converted.iter().enumerate() {
                if self.parameter(index).is_some_and(|parameter| parameter.keep_marks) {
                    marks = marks | argument.marks();
                }
            }
        }
        if dynamic {
            return Ok(Value::dynamic().with_marks(marks));
        }
        let ty = match self.result_type {
            Some(result_type) => result_type(&converted)?,
            None => self.returns.ty(),
        };
        let result = if unknown || (self.unpredictable && context.pure_only) {
            Value::unknown(ty)
        } else {
            self.bounded(implementation(context, &converted, &ty)?, arguments)?
        };
        let result = if self.maybe_null { result } else { result.refine_not_null() };
        Ok(result.with_marks(marks))
    }

    /// Whether the result is an argument or some of its elements, chosen without looking into them.
    fn selects_elements(&self) -> bool {
        matches!(self.name, "one" | "coalesce" | "coalescelist" | "slice")
    }

    /// Rejects a string result that is over the length limit and longer than the arguments, as
    /// repeated encoding can produce. File functions are exempt, because a file may have any size.
    fn bounded(&self, result: Value, arguments: &[Value]) -> Result<Value, Failure> {
        let length = |value: &Value| value.as_str().map_or(0, str::len);
        if !self.name.starts_with("file") && length(&result) > arguments.iter().map(length).sum() {
            check_length(length(&result))?;
        }
        Ok(result)
    }
}

/// Checks the number of arguments against the names of the required parameters.
pub(crate) fn check_arity(
    called_as: &str,
    arguments: usize,
    parameters: &[&str],
    variadic: bool,
) -> Result<(), ArityError> {
    if let Some(missing) = parameters.get(arguments) {
        return Err(ArityError::NotEnough {
            function: called_as.into(),
            required: parameters.len(),
            variadic,
            missing: (*missing).into(),
        });
    }
    if !variadic && arguments > parameters.len() {
        return Err(ArityError::TooMany { function: called_as.into(), allowed: parameters.len() });
    }
    Ok(())
}

impl Parameter {
    pub(super) const fn new(name: &'static str, ty: ParameterType) -> Parameter {
        Parameter {
            name,
            ty,
            allow_null: false,
            allow_unknown: false,
            allow_dynamic: false,
            allow_marked: false,
            keep_marks: false,
            description: "",
        }
    }
    pub(super) const fn any(name: &'static str) -> Parameter {
        Parameter::new(name, ParameterType::Any)
    }
    pub(super) const fn number(name: &'static str) -> Parameter {
        Parameter::new(name, ParameterType::Number)
    }
    pub(super) const fn string(name: &'static str) -> Parameter {
        Parameter::new(name, ParameterType::String)
    }
    pub(super) const fn described(mut self, description: &'static str) -> Parameter {
        self.description = description;
        self
    }
    pub(super) const fn null(mut self) -> Parameter {
        self.allow_null = true;
        self
    }
    pub(super) const fn unknown(mut self) -> Parameter {
        self.allow_unknown = true;
        self
    }
    pub(super) const fn dynamic(mut self) -> Parameter {
        self.allow_dynamic = true;
        self
    }
    pub(super) const fn marked(mut self) -> Parameter {
        self.allow_marked = true;
        self
    }
    /// Like `marked`, but an unknown result also gets the argument's marks.
    pub(super) const fn marked_even_unknown(mut self) -> Parameter {
        self.keep_marks = true;
        self.marked()
    }
}

impl ParameterType {
    /// The corresponding type constraint.
    pub fn ty(self) -> Type {
        match self {
            ParameterType::Any => Type::Dynamic,
            ParameterType::Bool => Type::Bool,
            ParameterType::Number => Type::Number,
            ParameterType::String => Type::String,
            ParameterType::List => Type::list(Type::Dynamic),
            ParameterType::ListOfBool => Type::list(Type::Bool),
            ParameterType::ListOfNumber => Type::list(Type::Number),
            ParameterType::ListOfString => Type::list(Type::String),
            ParameterType::ListOfList => Type::list(Type::list(Type::Dynamic)),
            ParameterType::Set => Type::set(Type::Dynamic),
            ParameterType::SetOfString => Type::set(Type::String),
            ParameterType::Map => Type::map(Type::Dynamic),
            ParameterType::MapOfListOfString => Type::map(Type::list(Type::String)),
        }
    }
    fn convert(self, argument: &Value, index: usize) -> Result<Value, Failure> {
        if self == ParameterType::Any {
            return Ok(argument.clone());
        }
        convert(argument, &self.ty()).map_err(|e| Failure::from(e).at(index))
    }
}

impl ArityError {
    /// The summary for a diagnostic. The error's own text is the detail.
    pub fn summary(&self) -> &'static str {
        match self {
            ArityError::NotEnough { .. } => "Not enough function arguments",
            ArityError::TooMany { .. } => "Too many function arguments",
        }
    }
}
