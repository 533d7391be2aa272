//! These were released as `async fn`, and now return boxed futures. Callers can still await them, on any thread.

use engine::record::key::EstateName;
use records::Opening;
use runs::api::{Api, ApiError, ApiRequest, ApiResponse};
use runs::project::Project;
use runs::stores::{Places, StoreSurroundings, Stores, StoresError};
use runs::terraform_backend::{BackendError, BackendReader, BackendSettings, BackendState};

fn yields<T>(_: impl Future<Output = T> + Send) {}

const _: fn(&Project, &EstateName, Places<'_>, Opening, &dyn StoreSurroundings) =
    |project, estate, places, opening, surroundings| {
        yields::<Result<Stores, StoresError>>(Stores::open(
            project,
            estate,
            places,
            opening,
            surroundings,
        ));
    };

const _: fn(&BackendReader, &BackendSettings, &str) = |reader, settings, workspace| {
    yields::<Result<BackendState, BackendError>>(reader.read(settings, workspace));
};

const _: fn(&Api<'_>, &ApiRequest) = |api, request| {
    yields::<Result<ApiResponse, ApiError>>(api.answer(request));
};
