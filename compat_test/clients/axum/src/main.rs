// This lets ../install build the dependencies. The test builds the code of docs/start/rust.md in its place.
fn main() {}
