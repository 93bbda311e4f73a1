/** One line of a run's summary, as the terminal and the report show it. */
export type SummaryLine = [label: string, text: string];
