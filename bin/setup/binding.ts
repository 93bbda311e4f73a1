import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { backendUnavailable } from '../../src/support/errors.ts';
import { runTool, type Tool } from './tool.ts';

/** The Node-API version in whose folder the package looks for its binding. Node has supported it since 15.12. */
const NAPI_VERSION = 8;
/** Corrections of the binding's source. */
const PATCHES = [
  // The binding shares this set between threads without a lock, which crashes one in four runs with two workers.
  {
    name: 'thread-safety',
    text: 'static std::set<std::string> ATTR_NAME_SET;',
    replacement: 'static thread_local std::set<std::string> ATTR_NAME_SET;',
  },
  // A long run uses more than 2^31 tensors, so their IDs wrap to 0, and skip those that are still in use.
  {
    name: 'tensor ID',
    text: '  return tfe_handle_map_.insert(std::make_pair(next_tensor_id_++, tfe_handle))\n      .first->first;',
    replacement: `  for (;;) {
    const int32_t id = next_tensor_id_;
    next_tensor_id_ = id == INT32_MAX ? 0 : id + 1;
    if (tfe_handle_map_.emplace(id, tfe_handle).second) return id;
  }`,
  },
];

export function compiler(env: NodeJS.ProcessEnv): Tool {
  const hint = 'install a C++ compiler (on Debian and Ubuntu: apt-get install g++), or set CXX to your compiler';
  return { command: env['CXX'] || 'c++', hint };
}

/**
 * Compiles the package's binding against the library in its `deps/tensorflow`, and returns the binding's path.
 *
 * @param packageFolder the folder of `@tensorflow/tfjs-node` or `@tensorflow/tfjs-node-gpu`
 * @param napiHeaders the folder of `node_api.h`, which makes the binding work with every Node version
 */
export async function buildBinding(
  packageFolder: string,
  napiHeaders: string,
  tool: Tool,
  signal: AbortSignal,
): Promise<string> {
  const source = join(packageFolder, 'binding', 'tfjs_backend.cc');
  await writeFile(source, patched(source, await readFile(source, 'utf8')));
  const binding = join('lib', `napi-v${NAPI_VERSION}`, 'tfjs_binding.node');
  await mkdir(join(packageFolder, dirname(binding)), { recursive: true });
  const library = join('deps', 'tensorflow');
  const args = [
    ...['-std=c++23', '-O2', '-fPIC', '-shared', '-w', `-DNAPI_VERSION=${NAPI_VERSION}`],
    ...[`-I${napiHeaders}`, `-I${join(library, 'include')}`],
    ...['tfjs_backend.cc', 'tfjs_binding.cc'].map((source) => join('binding', source)),
    ...[`-L${library}`, '-l:libtensorflow_cc.so.2', '-l:libtensorflow_framework.so.2'],
    // The library's own dependencies may be missing at link time: a login node has no GPU driver.
    ...['-Wl,--allow-shlib-undefined', `-Wl,-rpath,$ORIGIN/../../${library}`, '-o', binding],
  ];
  await runTool(tool, args, packageFolder, signal);
  return binding;
}

/** Returns the binding's source with all corrections. Throws BACKEND_UNAVAILABLE. */
export function patched(file: string, source: string): string {
  return PATCHES.reduce((changed, { name, text, replacement }) => {
    if (changed.includes(text)) return changed.replace(text, replacement);
    const problem = `cannot apply the ${name} patch, because ${file} has unexpected content`;
    throw backendUnavailable('tensorflow', problem, 'update murmuration');
  }, source);
}
