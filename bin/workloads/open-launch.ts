import { join } from 'node:path';
import { scriptWorkload } from '../../loop/results/script-workload.ts';
import { FILES } from '../../runner/launch/host/protocol.ts';
import type { OpenWorkload } from '../../runner/launch/launch.ts';
import { readLaunchRecord } from '../../runner/launch/launch-record.ts';
import { JobLaunch } from '../../runner/scheduler/job-launch.ts';
import { SshLaunch } from '../../runner/ssh/ssh-launch.ts';
import { trainerWorkload } from '../../trainer/results/trainer-workload.ts';
import { readManifest } from '../../trainer/run/manifest-file.ts';
import { printNotice } from '../output.ts';

export const openWorkload: OpenWorkload = async (folder, { kind, target }) => {
  if (kind === 'script') return scriptWorkload(target);
  return trainerWorkload(await readManifest(join(folder, 'manifest.json')), {
    modelFolder: join(folder, FILES.models),
  });
};

/** Reads what is known locally about a launch. Throws CONFIG_INVALID. */
export async function openLaunch(folder: string): Promise<SshLaunch | JobLaunch> {
  const record = await readLaunchRecord(folder);
  const workload = await openWorkload(folder, record);
  if (record.on === 'ssh') return new SshLaunch(folder, record, workload);
  const launch = new JobLaunch(folder, record, workload);
  launch.onWait = printNotice;
  return launch;
}
