;; Passes a script its arguments and runs it in one call from the host, instead of several calls per
;; argument. tools/build/assemble_wat.ts assembles this into `script_call_code.ts`.
(module
  (import "lua" "memory" (memory 1))
  (import "lua" "lua_settop" (func $settop (param i32 i32)))
  (import "lua" "lua_pushlstring" (func $pushText (param i32 i32 i32)))
  (import "lua" "lua_pushnil" (func $pushNil (param i32)))
  (import "lua" "lua_rawseti" (func $setElement (param i32 i32 i32)))
  (import "lua" "lua_rawgeti" (func $getElement (param i32 i32 i32)))
  (import "lua" "lua_pcall" (func $call (param i32 i32 i32 i32) (result i32)))

  ;; Runs a function from the registry with `$count` strings, each prefixed with its 4-byte-aligned
  ;; length. The first `$keyCount` go into the table at stack index 3, and the rest into the table
  ;; at index 4. `$keysBefore` and `$othersBefore` are the previous lengths of those tables.
  (func (export "run")
    (param $l i32) (param $function i32) (param $at i32) (param $keyCount i32) (param $count i32)
    (param $keysBefore i32) (param $othersBefore i32)
    (result i32)
    (call $settop (local.get $l) (i32.const 4))
    (call $fill (local.get $l) (i32.const 3) (local.get $at) (local.get $keyCount) (local.get $keysBefore))
    (local.set $at)
    (call $fill (local.get $l) (i32.const 4) (local.get $at)
      (i32.sub (local.get $count) (local.get $keyCount)) (local.get $othersBefore))
    (drop)
    (call $getElement (local.get $l) (i32.const -10000) (local.get $function))
    (call $call (local.get $l) (i32.const 0) (i32.const 1) (i32.const 1)))

  ;; Fills one table and clears its leftover elements. Returns the address of the next string.
  (func $fill
    (param $l i32) (param $place i32) (param $at i32) (param $count i32) (param $before i32)
    (result i32)
    (local $i i32) (local $length i32)
    (block $filled
      (loop $next
        (br_if $filled (i32.eq (local.get $i) (local.get $count)))
        (local.set $i (i32.add (local.get $i) (i32.const 1)))
        (local.set $length (i32.load (local.get $at)))
        (call $pushText (local.get $l) (i32.add (local.get $at) (i32.const 4)) (local.get $length))
        (call $setElement (local.get $l) (local.get $place) (local.get $i))
        (local.set $at
          (i32.add (local.get $at) (i32.and (i32.add (local.get $length) (i32.const 7)) (i32.const -4))))
        (br $next)))
    (block $cleared
      (loop $next
        (br_if $cleared (i32.le_s (local.get $before) (local.get $count)))
        (call $pushNil (local.get $l))
        (call $setElement (local.get $l) (local.get $place) (local.get $before))
        (local.set $before (i32.sub (local.get $before) (i32.const 1)))
        (br $next)))
    (local.get $at))
)
