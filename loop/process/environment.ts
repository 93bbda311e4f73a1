import { homedir } from 'node:os';
import { nearest } from '../../src/support/nearest-name.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

const PREFIX = 'MURMUR_';
/** The variables that other parts of the package and its tests read. */
const OTHER_VARIABLES = [
  ...['KEY', 'INVITE', 'LOG_LEVEL', 'LOCAL_RANK', 'DEBUG', 'PYTHON', 'NODE', 'TENSORFLOW', 'DATASETS', 'THREADS'],
  ...['SEED', 'STARTING', 'RESTARTS', 'RESUMED', 'SIMULATOR', 'WHEEL_PLATFORM', 'WINE_HOME', 'DIVERGENCE_SEEDS'],
  'METRICS_TOKEN',
];

/** Returns a variable without the quotes that cmd.exe and Docker's env files keep, or undefined if it is empty. */
export function variableIn(env: Environment, name: string): string | undefined {
  return env[name]?.trim().replace(/^(["'])(.*)\1$/s, '$2') || undefined;
}

/** Expands a leading `~`, as a shell would. */
export function expandHome(path: string): string {
  return path.replace(/^~(?=$|[/\\])/, () => homedir());
}

/** Returns a warning for each `MURMUR_*` variable that nothing reads. It never quotes a value. */
export function unknownVariables(env: Environment, options: readonly string[]): string[] {
  const known = [...options.map((option) => option.toUpperCase()), ...OTHER_VARIABLES];
  const names = Object.keys(env).flatMap((name) => (name.startsWith(PREFIX) ? name.slice(PREFIX.length) : []));
  return names
    .filter((name) => !known.includes(name))
    .map((name) => {
      const near = nearest(name, known) ?? known.find((each) => name.startsWith(each.slice(0, 5)));
      const hint = near ? `did you mean ${PREFIX}${near}?` : 'pass the setting as an argument of join';
      return `ignoring the unknown variable ${PREFIX}${name}; ${hint}`;
    });
}
