//! The statements of the list. Each expands to unused private items, for which no code is
//! generated.
//!
//! A type that had no public path is written as `_`, and a parameter of such a type has only a
//! name.

pub(crate) use std::marker::PhantomData;

pub(crate) const fn any<T>() -> T {
    unreachable!()
}

/// Lets a check compare types exactly: `let _: T = value` would also accept a value that coerces to
/// `T`.
pub(crate) const fn type_of<T: ?Sized>(_: &T) -> PhantomData<T> {
    PhantomData
}

/// Type-checks statements.
macro_rules! compiles {
    ($($statements:tt)*) => {
        const _: () = {
            fn check() {
                $($statements)*
            }
        };
    };
}

/// A constant or a static has this type.
macro_rules! constant {
    ($($path:ident)::+: $type:ty) => {
        compiles!(let _: PhantomData<$type> = type_of(&$($path)::+););
    };
}

/// Two paths, or an alias and its definition, name one type.
macro_rules! same_type {
    ($one:ty, $other:ty) => {
        compiles!(let _: PhantomData<$other> = PhantomData::<$one>;);
    };
}

/// Two paths name one trait.
macro_rules! same_trait {
    ($one:path, $other:path) => {
        implements!(for[T] T: $one where T: $other);
        implements!(for[T] T: $other where T: $one);
    };
}

/// A function accepts these arguments, and returns this type or one that implements these traits.
macro_rules! function {
    ($callee:expr, const fn $([$($generics:tt)*])? ($($name:ident: $type:ty),*) -> $result:ty) => {
        const _: () = {
            const fn check<$($($generics)*)?>($($name: $type),*) {
                let result = $callee($($name),*);
                let _: PhantomData<$result> = type_of(&result);
                let _ = std::mem::ManuallyDrop::new(result);
            }
        };
    };
    ($callee:expr, fn $([$($generics:tt)*])? ($($name:ident $(: $type:ty)?),*)
        -> impl $($bound:path)|+ $(where $($predicates:tt)*)?) => {
        const _: () = {
            fn check<$($($generics)*)?>($($($name: $type,)?)*) $(where $($predicates)*)? {
                let result = $callee($(argument!($name $(: $type)?)),*);
                $(let _: &dyn $bound = &result;)+
            }
        };
    };
    ($callee:expr, fn $([$($generics:tt)*])? ($($name:ident $(: $type:ty)?),*)
        -> $result:ty $(where $($predicates:tt)*)?) => {
        const _: () = {
            fn check<$($($generics)*)?>($($($name: $type,)?)*) $(where $($predicates)*)? {
                let _: PhantomData<$result> = type_of(&$callee($(argument!($name $(: $type)?)),*));
            }
        };
    };
}

macro_rules! argument {
    ($name:ident: $type:ty) => {
        $name
    };
    ($name:ident) => {
        any()
    };
}

/// A struct has these public fields, and no other field unless the list ends with `..`.
macro_rules! fields {
    ($type:ty { $($fields:tt)* }) => {
        compiles!(type It = $type; shape!([It] { $($fields)* }););
    };
}

/// An enum has these variants.
macro_rules! variants {
    ($type:ty { $($name:ident $(($($tuple:tt)*))? $({ $($fields:tt)* })?,)* }) => {
        compiles!(type It = $type; $(shape!([It::$name] $(($($tuple)*))? $({ $($fields)* })?);)*);
    };
}

/// An enum has no other variants.
macro_rules! exhaustive {
    ($type:ty { $($name:ident),* }) => {
        compiles!(type It = $type; match any::<It>() { $(It::$name { .. } => {})* });
    };
}

/// The fields of a struct or a variant of the type `It`.
macro_rules! shape {
    ([$path:path]) => {
        let _: It = $path;
    };
    ([$path:path] ($($type:ty),*)) => {
        let _: fn($($type),*) -> It = $path;
    };
    ([$path:path] { $($name:ident: $type:ty,)* .. }) => {
        if let $path { $($name,)* .. } = &any::<It>() {
            $(let _: PhantomData<$type> = type_of($name);)*
        }
    };
    ([$path:path] { $($name:tt: $type:ty),* $(,)? }) => {
        let instance = any::<It>();
        if let $path { $($name: _),* } = &instance {}
        $(if let $path { $name: field, .. } = &instance {
            let _: PhantomData<$type> = type_of(field);
        })*
    };
}

/// A type implements these traits.
macro_rules! implements {
    (for[$($generics:tt)*] $type:ty: $($bound:path),+ $(where $($predicates:tt)*)?) => {
        const _: () = {
            trait Check<$($generics)*>: $($bound +)+ {}
            impl<$($generics)*> Check<$($generics)*> for $type $(where $($predicates)*)? {}
        };
    };
    ($type:ty: $($rest:tt)*) => {
        implements!(for[] $type: $($rest)*);
    };
}

/// A trait has these supertraits. A program can implement it with only the required methods, and
/// can override the provided ones.
macro_rules! implementable {
    ($trait:path $(: $($supertrait:path),+)? { $($required:tt)* } provided { $($provided:tt)* }) => {
        $(implements!(for[T] T: $($supertrait),+ where T: $trait);)?
        const _: () = {
            struct Minimal<T>(T);
            #[async_trait::async_trait]
            impl<T> $trait for Minimal<T> where $(Self: $($supertrait +)+)? { $($required)* }

            struct Maximal<T>(T);
            #[async_trait::async_trait]
            impl<T> $trait for Maximal<T> where $(Self: $($supertrait +)+)? { $($required)* $($provided)* }
        };
    };
}
