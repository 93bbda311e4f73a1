import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MurmurError } from '../../src/support/errors.ts';

const PYPI = 'https://pypi.org/simple';

/**
 * Returns the package index that pip would use, because clusters configure their mirror there. As in pip's
 * documentation ("Configuration"), the environment takes precedence over user files, and those over system files.
 *
 * @throws CONFIG_INVALID if the setting is not an HTTP URL
 */
export async function pipIndexUrl(env: NodeJS.ProcessEnv, home: string): Promise<URL> {
  let found = env['PIP_INDEX_URL'];
  let source = 'PIP_INDEX_URL';
  for (const file of configFiles(env, home)) {
    if (found) break;
    found = indexUrlIn(await readFile(file, 'utf8').catch(() => ''));
    source = file;
  }
  const text = found || PYPI;
  if (/^https?:/i.test(text) && URL.canParse(text)) return new URL(text);
  const problem = `expected the http address of a package index, got ${JSON.stringify(text)}`;
  throw new MurmurError({ code: 'CONFIG_INVALID', field: source, problem, hint: `for example, use ${PYPI}` });
}

function configFiles(env: NodeJS.ProcessEnv, home: string): string[] {
  // This value makes pip ignore all configuration files.
  if (env['PIP_CONFIG_FILE'] === '/dev/null') return [];
  const machine = (env['XDG_CONFIG_DIRS'] || '/etc/xdg').split(':').map((folder) => join(folder, 'pip', 'pip.conf'));
  return [
    ...(env['PIP_CONFIG_FILE'] ? [env['PIP_CONFIG_FILE']] : []),
    ...(env['VIRTUAL_ENV'] ? [join(env['VIRTUAL_ENV'], 'pip.conf')] : []),
    join(env['XDG_CONFIG_HOME'] || join(home, '.config'), 'pip', 'pip.conf'),
    join(home, '.pip', 'pip.conf'),
    '/etc/pip.conf',
    ...machine,
  ];
}

/** Returns the `index-url` setting of the `[global]` section. */
function indexUrlIn(text: string): string | undefined {
  let section = '';
  for (const line of text.split('\n')) {
    section = /^\s*\[(.+)\]\s*$/.exec(line)?.[1] ?? section;
    const value = /^\s*index[-_]url\s*[=:]\s*(\S+)\s*$/.exec(line)?.[1];
    if (section === 'global' && value !== undefined) return value;
  }
  return undefined;
}
