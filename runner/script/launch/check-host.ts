import { scriptIndexIn } from '../../../scenarios/script-scenario.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import type { RemoteFolder } from '../../ssh/remote-folder.ts';
import { checkScript } from './host-scripts.ts';

/** Throws CONFIG_INVALID if a host lacks what a command needs, and PEER_FAILED if it cannot be asked. */
export async function checkHost(
  { host, path }: RemoteFolder,
  command: readonly string[],
  workdir: string | null,
): Promise<void> {
  let answer = '';
  await host.run(checkScript(path, command), ({ kind, payload }) => {
    if (kind === 'lacks') answer = payload;
  });
  const [, missing, folder] = /^(folder|program|script|package) (.*)/.exec(answer) ?? [];
  if (missing === undefined) return;
  const program = JSON.stringify(command[0]);
  const fullPath = 'ssh activates no virtual environment, so name the program by its path, such as .venv/bin/python';
  const [problem, hint] = {
    folder: [`has no folder ${workdir}`, 'create it there, or change --workdir'],
    program: [`has no program ${program}`, fullPath],
    script: [
      `has no ${JSON.stringify(command[scriptIndexIn(command)])} in ${folder}`,
      'copy the script there, or pass its folder as --workdir',
    ],
    package: [`lacks the Python package in ${program}`, `install murmuration-swarm there; ${fullPath}`],
  }[missing] as [string, string];
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'command', problem: `${host.name} ${problem}`, hint });
}
