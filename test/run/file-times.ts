import type { Reporter, TestModule } from 'vitest/node';

/** Faster files are not listed. */
const MIN_SECONDS = 1;

/** Ends a run with the time of each test file, slowest first. */
export class FileTimes implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const times = modules.map((module) => {
      const { collectDuration, duration } = module.diagnostic();
      return { file: module.relativeModuleId, seconds: (collectDuration + duration) / 1000 };
    });
    for (const { file, seconds } of times.sort((a, b) => b.seconds - a.seconds)) {
      if (seconds >= MIN_SECONDS) console.log(`${seconds.toFixed(1).padStart(7)} s  ${file}`);
    }
  }
}
