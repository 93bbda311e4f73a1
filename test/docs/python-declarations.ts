import { readFileSync } from 'node:fs';

const PACKAGE = new URL('../../python/src/murmuration/', import.meta.url);

/** For each public module, its functions and classes by the file that defines them. */
const MODULES = {
  murmuration: {
    '_torch/join.py': ['join'],
    '_torch/ddp.py': ['join_ddp'],
    '_core/membership.py': ['Membership', 'Summary'],
    '_core/evaluation.py': ['Scores'],
    '_torch/swarm.py': ['Swarm'],
    '_torch/model_file.py': ['load'],
    '_distributed/trace.py': ['log'],
    '_core/errors.py': ['MurmurationError'],
  },
  'murmuration.rivals': { 'rivals/__init__.py': ['Strategy', 'flatten', 'overwrite', 'pack', 'unpack'] },
  'murmuration.jax': { 'jax.py': ['join', 'Swarm', 'load', 'flax_to_pytorch'], '_arrays/swarm.py': ['ArraySwarm'] },
  'murmuration.mlx': { 'mlx.py': ['join', 'Swarm', 'load'] },
  'murmuration.mlx_lm': { 'mlx_lm.py': ['train'] },
  'murmuration.keras': { 'keras.py': ['SwarmCallback', 'load'] },
  'murmuration.transformers': { 'transformers.py': ['SwarmCallback'] },
  'murmuration.lightning': { 'lightning.py': ['SwarmCallback'] },
  'murmuration.ultralytics': { 'ultralytics.py': ['attach'] },
};

const DOCSTRING = '"""(?:[^"]|"(?!""))*"""';
/** A signature that the formatter has put on one line, or whose parameters it has indented. */
const SIGNATURE = String.raw`def [a-z]\w*\((?:.*:|\n[^]*?^ *\) -> .*:)`;
const MEMBER = new RegExp(
  String.raw`^ {4}(?:(?:@property\n {4})?${SIGNATURE}\n {8}${DOCSTRING}|[a-z]\w*: .*(?:\n {4}${DOCSTRING})?)`,
  'gm',
);

/** Returns the signatures and docstrings of the Python package as Markdown. It needs no Python. */
export function pythonSections(): string {
  const sections = Object.entries(MODULES).map(([module, files]) => {
    const declarations = Object.entries<string[]>(files).flatMap(([file, names]) =>
      names.map((name) => declarationOf(readFileSync(new URL(file, PACKAGE), 'utf8'), name)),
    );
    return `## Module ${module}\n\n\`\`\`python\n${declarations.join('\n\n\n')}\n\`\`\``;
  });
  return sections.join('\n\n');
}

/** Returns a function, or a class with its attributes and documented methods, without their bodies. */
function declarationOf(source: string, name: string): string {
  const definition = source.split('\n\n\n').find((part) => new RegExp(String.raw`^(def|class) ${name}\b`).test(part));
  const head = definition?.match(new RegExp(`^[^]*?${DOCSTRING}`))?.[0];
  if (definition === undefined || head === undefined) throw new Error(`${name} is not defined with a docstring`);
  const members = definition.startsWith('class') ? (definition.slice(head.length).match(MEMBER) ?? []) : [];
  return [head.replace(/ +# type: ignore.*/, ''), ...members].join('\n\n');
}
