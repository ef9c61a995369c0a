//! The program `tablestore-emulator`; see [`metafs_tablestore_emulator::program`].

// For the allocations of Rust. RocksDB uses the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    metafs_tablestore_emulator::program::main()
}
