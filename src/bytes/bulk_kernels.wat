;; Loops over long strings, which run several times as fast here as in JavaScript.
;; Shared addresses are passed as float64, because a BigInt would be allocated.
(module
  (import "shared" "memory" (memory $shared i64 1 262144 shared))
  (import "own" "memory" (memory $own 1))

  ;; Counts the set bits of `count` bytes, a multiple of 32.
  (func (export "countOnes") (param $address f64) (param $count i32) (result i32)
    (local $at i64) (local $end i64) (local $ones i64)
    (local.set $at (i64.trunc_f64_u (local.get $address)))
    (local.set $end (i64.add (local.get $at) (i64.extend_i32_u (local.get $count))))
    (loop $next
      (local.set $ones (i64.add (local.get $ones)
        (i64.add
          (i64.add
            (i64.popcnt (i64.load $shared (local.get $at)))
            (i64.popcnt (i64.load $shared offset=8 (local.get $at))))
          (i64.add
            (i64.popcnt (i64.load $shared offset=16 (local.get $at)))
            (i64.popcnt (i64.load $shared offset=24 (local.get $at)))))))
      (br_if $next
        (i64.lt_u (local.tee $at (i64.add (local.get $at) (i64.const 32))) (local.get $end))))
    (i32.wrap_i64 (local.get $ones)))

  ;; Returns how many of `count` bytes equal `byte` from the start on. Both numbers are multiples
  ;; of 64, so the result is rounded down.
  (func (export "runLength") (param $address f64) (param $count i32) (param $byte i32) (result i32)
    (local $at i64) (local $length i32) (local $same v128)
    (local.set $at (i64.trunc_f64_u (local.get $address)))
    (local.set $same (i8x16.splat (local.get $byte)))
    (block $differs
      (loop $next
        (br_if $differs (v128.any_true
          (v128.or
            (v128.or
              (v128.xor (local.get $same) (v128.load $shared (local.get $at)))
              (v128.xor (local.get $same) (v128.load $shared offset=16 (local.get $at))))
            (v128.or
              (v128.xor (local.get $same) (v128.load $shared offset=32 (local.get $at)))
              (v128.xor (local.get $same) (v128.load $shared offset=48 (local.get $at)))))))
        (local.set $at (i64.add (local.get $at) (i64.const 64)))
        (br_if $next
          (i32.lt_u (local.tee $length (i32.add (local.get $length) (i32.const 64)))
            (local.get $count)))))
    (local.get $length))

  ;; Replaces each bit of `count` bytes at `to`, a multiple of 16, by a function of that bit and the
  ;; one at `from`. Bit (2 * to + from) of `table` is the function's result. If `isLocal` is 1, `to`
  ;; is in the thread's memory.
  (func (export "merge") (param $table i32) (param $toAddress f64) (param $fromAddress f64)
    (param $count i32) (param $isLocal i32)
    (local $to i64) (local $localTo i32) (local $from i64) (local $end i64) (local $bits v128)
    (local $one v128) (local $fromTerm v128) (local $toTerm v128) (local $bothTerm v128)
    ;; The algebraic normal form takes two thirds of the instructions of three selections.
    (local.set $one (call $parity (local.get $table) (i32.const 1)))
    (local.set $fromTerm (call $parity (local.get $table) (i32.const 3)))
    (local.set $toTerm (call $parity (local.get $table) (i32.const 5)))
    (local.set $bothTerm (call $parity (local.get $table) (i32.const 15)))
    (local.set $from (i64.trunc_f64_u (local.get $fromAddress)))
    (local.set $end (i64.add (local.get $from) (i64.extend_i32_u (local.get $count))))
    (if (local.get $isLocal)
      (then
        (local.set $localTo (i32.trunc_f64_u (local.get $toAddress)))
        (loop $next
          (local.set $bits (v128.load $shared (local.get $from)))
          (v128.store $own (local.get $localTo)
            (v128.xor
              (v128.xor (local.get $one) (v128.and (local.get $fromTerm) (local.get $bits)))
              (v128.and
                (v128.xor (local.get $toTerm) (v128.and (local.get $bothTerm) (local.get $bits)))
                (v128.load $own (local.get $localTo)))))
          (local.set $localTo (i32.add (local.get $localTo) (i32.const 16)))
          (br_if $next
            (i64.lt_u (local.tee $from (i64.add (local.get $from) (i64.const 16))) (local.get $end)))))
      (else
        (local.set $to (i64.trunc_f64_u (local.get $toAddress)))
        (loop $next
          (local.set $bits (v128.load $shared (local.get $from)))
          (v128.store $shared (local.get $to)
            (v128.xor
              (v128.xor (local.get $one) (v128.and (local.get $fromTerm) (local.get $bits)))
              (v128.and
                (v128.xor (local.get $toTerm) (v128.and (local.get $bothTerm) (local.get $bits)))
                (v128.load $shared (local.get $to)))))
          (local.set $to (i64.add (local.get $to) (i64.const 16)))
          (br_if $next
            (i64.lt_u (local.tee $from (i64.add (local.get $from) (i64.const 16))) (local.get $end)))))))

  ;; Fills a vector with the XOR of the bits of `table` that `mask` selects.
  (func $parity (param $table i32) (param $mask i32) (result v128)
    (i32x4.splat
      (i32.sub (i32.const 0)
        (i32.and (i32.popcnt (i32.and (local.get $table) (local.get $mask))) (i32.const 1)))))

  ;; Adds `count` bytes at `from`, a multiple of 16, to two bitmaps in the thread's memory: the bits
  ;; that were set exactly `once`, and those that were `seen` at all.
  (func (export "tally") (param $once i32) (param $seen i32) (param $fromAddress f64) (param $count i32)
    (local $from i64) (local $end i64) (local $bits v128) (local $old v128)
    (local.set $from (i64.trunc_f64_u (local.get $fromAddress)))
    (local.set $end (i64.add (local.get $from) (i64.extend_i32_u (local.get $count))))
    (loop $next
      (local.set $bits (v128.load $shared (local.get $from)))
      (local.set $old (v128.load $own (local.get $seen)))
      (v128.store $own (local.get $once)
        (v128.andnot
          (v128.or (v128.load $own (local.get $once)) (local.get $bits))
          (v128.and (local.get $old) (local.get $bits))))
      (v128.store $own (local.get $seen) (v128.or (local.get $old) (local.get $bits)))
      (local.set $once (i32.add (local.get $once) (i32.const 16)))
      (local.set $seen (i32.add (local.get $seen) (i32.const 16)))
      (br_if $next
        (i64.lt_u (local.tee $from (i64.add (local.get $from) (i64.const 16))) (local.get $end)))))

  ;; Adds `count` blocks of 1 KiB to the eight sums of XXH3. In the thread's memory at `state` are
  ;; the sums, then the 192 bytes of the secret, then the blocks.
  (func (export "hashBlocks") (param $state i32) (param $count i32)
    (local $pair i32) (local $at i32) (local $end i32) (local $secret i32) (local $secretEnd i32)
    (local $sums v128) (local $data v128) (local $keyed v128)
    (local.set $end
      (i32.add (local.get $state) (i32.shl (local.get $count) (i32.const 10))))
    ;; The four pairs of sums are independent of each other.
    (local.set $pair (local.get $state))
    (loop $pairs
      (local.set $sums (v128.load $own (local.get $pair)))
      (local.set $at (local.get $pair))
      (local.set $secretEnd (i32.add (local.get $pair) (i32.const 128)))
      (loop $blocks
        (local.set $secret (local.get $pair))
        (loop $stripes
          (local.set $data (v128.load $own offset=256 (local.get $at)))
          (local.set $keyed (v128.xor (local.get $data) (v128.load $own offset=64 (local.get $secret))))
          (local.set $sums (i64x2.add (local.get $sums)
            (i64x2.add
              (i8x16.shuffle 8 9 10 11 12 13 14 15 0 1 2 3 4 5 6 7 (local.get $data) (local.get $data))
              (i64x2.extmul_low_i32x4_u
                (i8x16.shuffle 0 1 2 3 8 9 10 11 0 1 2 3 8 9 10 11 (local.get $keyed) (local.get $keyed))
                (i8x16.shuffle 4 5 6 7 12 13 14 15 4 5 6 7 12 13 14 15
                  (local.get $keyed) (local.get $keyed))))))
          (local.set $at (i32.add (local.get $at) (i32.const 64)))
          (br_if $stripes
            (i32.lt_u (local.tee $secret (i32.add (local.get $secret) (i32.const 8)))
              (local.get $secretEnd))))
        (local.set $sums
          (i64x2.mul
            (v128.xor
              (v128.xor (local.get $sums) (i64x2.shr_u (local.get $sums) (i32.const 47)))
              (v128.load $own offset=192 (local.get $pair)))
            (v128.const i64x2 0x9e3779b1 0x9e3779b1)))
        (br_if $blocks (i32.lt_u (local.get $at) (local.get $end))))
      (v128.store $own (local.get $pair) (local.get $sums))
      (br_if $pairs
        (i32.lt_u (local.tee $pair (i32.add (local.get $pair) (i32.const 16)))
          (i32.add (local.get $state) (i32.const 64)))))))
