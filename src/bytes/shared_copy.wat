;; Copies at native speed between a shared memory, which may exceed 4 GiB, and a thread-local one.
;; Shared addresses are passed as float64, because a BigInt would be allocated.
(module
  (import "shared" "memory" (memory $shared i64 1 262144 shared))
  (import "own" "memory" (memory $own 1))
  (func (export "take") (param $from f64) (param $to i32) (param $count i32)
    (memory.copy $own $shared
      (local.get $to) (i64.trunc_f64_u (local.get $from)) (local.get $count)))
  (func (export "put") (param $from i32) (param $to f64) (param $count i32)
    (memory.copy $shared $own
      (i64.trunc_f64_u (local.get $to)) (local.get $from) (local.get $count)))
  (func (export "move") (param $from f64) (param $to f64) (param $count i32)
    (memory.copy $shared $shared
      (i64.trunc_f64_u (local.get $to)) (i64.trunc_f64_u (local.get $from))
      (i64.extend_i32_u (local.get $count)))))
