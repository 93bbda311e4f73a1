import { spawn } from 'node:child_process';

export interface Command {
  readonly name: string;
  readonly argv: readonly string[];
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
}

/** Commands that run one after another. */
export type Lane = readonly Command[];

/** Runs the lanes side by side, and returns the names of the commands that have failed or could not start. */
export async function runLanes(...lanes: readonly Lane[]): Promise<string[]> {
  const failed: string[] = [];
  const runLane = async (lane: Lane) => {
    for (const command of lane) if (!(await succeeds(command))) failed.push(command.name);
  };
  await Promise.all(lanes.map(runLane));
  return failed;
}

function succeeds({ name, argv: [file, ...args], cwd, env }: Command): Promise<boolean> {
  return new Promise((resolve) => {
    spawn(file!, args, { cwd, env: { ...process.env, ...env }, stdio: ['ignore', 'inherit', 'inherit'] })
      .on('error', ({ message }) => console.error(`${name}: ${message}`))
      .on('close', (status) => resolve(status === 0));
  });
}
