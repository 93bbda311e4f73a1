#!/bin/sh
# Rebuilds kernels.wasm. Run it after every change to a C++ file in this folder.
# It needs Zig: run `pip install ziglang`, or set ZIG to another Zig command.
set -eu
cd "$(dirname "$0")"
${ZIG:-python3 -m ziglang} c++ -target wasm32-freestanding -std=c++23 -O3 -msimd128 -mbulk-memory -DLANES=4 -DTILE_ROWS=4 \
  -fno-exceptions -fno-rtti -nostdlib -s -Wl,--no-entry,--import-memory,--export=__stack_pointer -o kernels.wasm kernels.cc
# Append the hash of the sources as a custom section. A test checks that it is current.
export LC_ALL=C
printf '\000\107\006source%s' "$(cat ./*.cc | sha256sum | cut -c 1-64)" >> kernels.wasm
chmod 644 kernels.wasm
