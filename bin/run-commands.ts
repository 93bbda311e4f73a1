import type { CommandGroups } from './program.ts';

/** The group of commands that is the same in the npm package and in the Python package. */
export const runCommands: CommandGroups = {
  'Runs and their results:': {
    watch: async () => (await import('./watch.ts')).watchCommand,
    report: async () => (await import('./report.ts')).reportCommand,
    attach: async () => (await import('./launch/reattach.ts')).attachCommand,
    status: async () => (await import('./launch/reattach.ts')).statusCommand,
    stop: async () => (await import('./launch/reattach.ts')).stopCommand,
    fetch: async () => (await import('./launch/reattach.ts')).fetchCommand,
    clean: async () => (await import('./launch/clean.ts')).cleanCommand,
  },
};
