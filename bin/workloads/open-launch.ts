import { join } from 'node:path';
import { scriptWorkload } from '../../loop/results/script-workload.ts';
import { FILES } from '../../runner/launch/host/protocol.ts';
import { LaunchedRun, type OpenWorkload } from '../../runner/ssh/ssh-launch.ts';
import { trainerWorkload } from '../../trainer/results/trainer-workload.ts';
import { readManifest } from '../../trainer/run/manifest-file.ts';

export const openWorkload: OpenWorkload = async (folder, { kind, target }) => {
  if (kind === 'script') return scriptWorkload(target);
  return trainerWorkload(await readManifest(join(folder, 'manifest.json')), {
    modelFolder: join(folder, FILES.models),
  });
};

/** Reads what is known locally about a launch. Throws CONFIG_INVALID. */
export function openLaunch(folder: string): Promise<LaunchedRun> {
  return LaunchedRun.open(folder, openWorkload);
}
