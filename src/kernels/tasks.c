// Runs the independent tasks of a kernel on up to `threads` threads. A task is told which of them it runs on.
typedef void Task(const void* operands, int task, int thread);

#ifdef __wasm__
static void runTasks(Task* run, const void* operands, int count, int threads) {
  for (int task = 0; task < count; task++) run(operands, task, 0);
}
#else
enum { SCHED_YIELD = 24, FUTEX = 202, FUTEX_WAIT_PRIVATE = 128, FUTEX_WAKE_PRIVATE = 129 };

// Node has loaded the C library that defines it.
int pthread_create(unsigned long* thread, const void* attributes, void* (*start)(void*), void* argument);

// The process has one pool. Its workers sleep between kernels, and the caller does the tasks of those that wake up late.
static struct {
  _Atomic int isTaken;
  int workers;
  Task* run;
  const void* operands;
  int count;
  // The next task, the number of workers that may still join, and the number that have joined and finished.
  _Atomic int next, vacancies, finished;
} pool;

static void takeTasks(int thread) {
  for (int task; (task = pool.next++) < pool.count;) pool.run(pool.operands, task, thread);
}

static void* runWorker(void* unused) {
  for (;;) {
    int thread = pool.vacancies;
    if (thread == 0) {
      systemCall(FUTEX, (long)&pool.vacancies, FUTEX_WAIT_PRIVATE, 0, 0, 0, 0);
    } else if (__c11_atomic_compare_exchange_strong(&pool.vacancies, &thread, thread - 1, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST)) {
      takeTasks(thread);
      pool.finished++;
    }
  }
}

static void runTasks(Task* run, const void* operands, int count, int threads) {
  const int helpers = smaller(threads, count) - 1;
  if (helpers < 1 || __c11_atomic_exchange(&pool.isTaken, 1, __ATOMIC_SEQ_CST)) {
    for (int task = 0; task < count; task++) run(operands, task, 0);
    return;
  }
  for (unsigned long id; pool.workers < helpers && pthread_create(&id, 0, runWorker, 0) == 0;) pool.workers++;
  pool.run = run, pool.operands = operands, pool.count = count;
  pool.next = 0, pool.finished = 0, pool.vacancies = helpers;
  systemCall(FUTEX, (long)&pool.vacancies, FUTEX_WAKE_PRIVATE, helpers, 0, 0, 0);
  takeTasks(0);
  const int joined = helpers - __c11_atomic_exchange(&pool.vacancies, 0, __ATOMIC_SEQ_CST);
  while (pool.finished < joined) systemCall(SCHED_YIELD, 0, 0, 0, 0, 0, 0);
  pool.isTaken = 0;
}
#endif
