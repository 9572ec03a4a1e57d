;; Wrappers for Lua's library functions that take integers; see `integer_arguments.ts`. One instance
;; wraps one function. tools/build/assemble_wat.ts assembles this into `integer_arguments_code.ts`.
;;
;; A lua_State has its stack top at offset 8 and its first argument at 12. A value takes 16 bytes
;; and has its type at offset 8.
(module
  (type $function (func (param i32) (result i32)))
  (import "lua" "memory" (memory 1))
  (import "lua" "table" (table 1 funcref))
  (import "lua" "tonumber" (func $tonumber (param i32 i32) (result f64)))
  ;; Table indexes of the wrapped function and of its 64-bit version in the host.
  (import "host" "original" (global $original i32))
  (import "host" "wide" (global $wide i32))
  ;; The integer arguments, counted from 1. Calls with fewer than `countMin` arguments have none.
  (import "host" "first" (global $first i32))
  (import "host" "last" (global $last i32))
  (import "host" "countMin" (global $countMin i32))
  (import "host" "isPosition" (global $isPosition i32))

  (func $count (param $l i32) (result i32)
    (i32.shr_u (i32.sub (i32.load offset=8 (local.get $l)) (i32.load offset=12 (local.get $l))) (i32.const 4)))

  (func $address (param $l i32) (param $argument i32) (result i32)
    (i32.add (i32.load offset=12 (local.get $l)) (i32.shl (i32.sub (local.get $argument) (i32.const 1)) (i32.const 4))))

  ;; The argument as a number, or 0 if it is neither a number nor a numeric string.
  (func $number (param $l i32) (param $argument i32) (result f64)
    (local $at i32)
    (local.set $at (call $address (local.get $l) (local.get $argument)))
    (if (result f64) (i32.eq (i32.load offset=8 (local.get $at)) (i32.const 3))
      (then (f64.load (local.get $at)))
      (else (call $tonumber (local.get $l) (local.get $argument)))))

  ;; Returns the 32-bit integer that behaves as `value` does on x86-64, where a number beyond 64
  ;; bits becomes -2^63.
  (func $narrowed (param $value f64) (result f64)
    (if (i32.eqz (f64.lt (f64.abs (local.get $value)) (f64.const 0x1p63)))
      (then (local.set $value (f64.const -0x1p63))))
    (if (result f64) (global.get $isPosition)
      (then (f64.copysign (f64.const 0x7fffffff) (local.get $value)))
      (else (f64.convert_i32_s (i32.wrap_i64 (i64.trunc_f64_s (local.get $value)))))))

  ;; Narrows the integer arguments in place, then calls the original.
  (func (export "narrow") (type $function)
    (local $argument i32) (local $count i32) (local $at i32) (local $value f64)
    (local.set $count (call $count (local.get 0)))
    (local.set $argument (global.get $first))
    (block $done
      (br_if $done (i32.lt_u (local.get $count) (global.get $countMin)))
      (loop $next
        (br_if $done (i32.gt_u (local.get $argument) (local.get $count)))
        (br_if $done (i32.gt_u (local.get $argument) (global.get $last)))
        (local.set $value (call $number (local.get 0) (local.get $argument)))
        (if (i32.eqz (f64.lt (f64.abs (local.get $value)) (f64.const 0x1p31)))
          (then
            (local.set $at (call $address (local.get 0) (local.get $argument)))
            (f64.store (local.get $at) (call $narrowed (local.get $value)))
            (i32.store offset=8 (local.get $at) (i32.const 3))))
        (local.set $argument (i32.add (local.get $argument) (i32.const 1)))
        (br $next)))
    (call_indirect (type $function) (local.get 0) (global.get $original)))

  ;; The host takes calls with a number outside [0, 2^30) after the first argument.
  (func (export "unlessSmall") (type $function)
    (local $argument i32) (local $value f64)
    (local.set $argument (call $count (local.get 0)))
    (block $done
      (loop $next
        (br_if $done (i32.lt_u (local.get $argument) (i32.const 2)))
        (local.set $value (call $number (local.get 0) (local.get $argument)))
        (if (i32.eqz (i32.and (f64.ge (local.get $value) (f64.const 0)) (f64.lt (local.get $value) (f64.const 0x1p30))))
          (then (return (call_indirect (type $function) (local.get 0) (global.get $wide)))))
        (local.set $argument (i32.sub (local.get $argument) (i32.const 1)))
        (br $next)))
    (call_indirect (type $function) (local.get 0) (global.get $original)))

  ;; The host takes calls with more than one argument. It also checks a string of several bytes that
  ;; converts to 0, because this C library accepts "0x".
  (func (export "unlessUnary") (type $function) (param $l i32) (result i32)
    (local $argument i32)
    (if (i32.le_u (call $count (local.get $l)) (i32.const 1))
      (then
        (drop (call_indirect (type $function) (local.get $l) (global.get $original)))
        (local.set $argument (call $address (local.get $l) (i32.const 1)))
        (if (i32.ne (i32.load offset=8 (local.get $argument)) (i32.const 4)) (then (return (i32.const 1))))
        (if (i32.or
              (i32.le_u (i32.load offset=12 (i32.load (local.get $argument))) (i32.const 1))
              (f64.ne (f64.load offset=16 (local.get $argument)) (f64.const 0)))
          (then (return (i32.const 1))))
        (i32.store offset=8 (local.get $l) (i32.add (local.get $argument) (i32.const 16)))))
    (call_indirect (type $function) (local.get $l) (global.get $wide)))
)
