;; Prints the words of `decimal_words.ts` as decimal text.
;;
;; The memory starts with a table that has the four characters of each integer below 10,000.
(module
  (import "printer" "memory" (memory 1))

  ;; Prints the packed text at `packed` to `to`. Returns the end of the text, or 0 if the words are
  ;; invalid. It stops once it has passed `toEnd`. The separator must have at most 24 bytes.
  ;;
  ;; Signs and digits are random, so they cause no branch. A call per number would cost a quarter more.
  (func (export "printWords")
    (param $packed i32) (param $packedEnd i32) (param $to i32) (param $toEnd i32) (result i32)
    (local $at i32) (local $separatorBytes i32) (local $formCount i32) (local $formsAt i32)
    (local $word i32) (local $index i32) (local $form i32) (local $length i32)
    (local $rest i64) (local $integer i32) (local $zeroCount i32) (local $end i32)
    (local.set $separatorBytes (i32.load8_u offset=4 (local.get $packed)))
    (local.set $formCount (i32.load8_u offset=5 (local.get $packed)))
    (local.set $formsAt (i32.sub (local.get $packedEnd) (i32.shl (local.get $formCount) (i32.const 1))))
    (local.set $at (i32.add (i32.add (local.get $packed) (i32.const 6)) (local.get $separatorBytes)))
    (block $done
      (loop $words
        (br_if $done (i32.gt_u (i32.add (local.get $at) (i32.const 4)) (local.get $formsAt)))
        (br_if $done (i32.gt_u (local.get $to) (local.get $toEnd)))
        (local.set $word (i32.load (local.get $at)))
        (local.set $index (i32.shr_u (local.get $word) (i32.const 24)))
        (local.set $at (i32.add (local.get $at) (i32.const 4)))

        ;; A word without a form must start a literal that fits.
        (if (i32.ge_u (local.get $index) (local.get $formCount))
          (then
            (local.set $length (i32.and (local.get $word) (i32.const 0xffffff)))
            (if (i32.or
                (i32.ne (local.get $index) (i32.const 255))
                (i32.or
                  (i32.gt_u (local.get $length) (i32.sub (local.get $formsAt) (local.get $at)))
                  (i32.gt_u (local.get $length) (i32.sub (local.get $toEnd) (local.get $to)))))
              (then (return (i32.const 0))))
            (memory.copy (local.get $to) (local.get $at) (local.get $length))
            (local.set $at (i32.add (local.get $at) (local.get $length)))
            (local.set $to (i32.add (local.get $to) (local.get $length)))
            (br $words)))

        ;; The sign, and the magnitude in fixed point with 42 bits of fraction.
        (local.set $form (i32.load16_s (i32.add (local.get $formsAt) (i32.shl (local.get $index) (i32.const 1)))))
        (i32.store8 (local.get $to) (i32.const 45))
        (local.set $to (i32.add (local.get $to) (i32.and (i32.shr_u (local.get $word) (i32.const 23)) (i32.const 1))))
        (local.set $rest (i64.shl
          (i64.extend_i32_u (i32.or (i32.and (local.get $word) (i32.const 0x7fffff)) (i32.const 0x800000)))
          (i64.extend_i32_u (i32.and (local.get $form) (i32.const 31)))))

        ;; The integer part and the dot.
        (local.set $integer (i32.wrap_i64 (i64.shr_u (local.get $rest) (i64.const 42))))
        (if (i32.lt_u (local.get $integer) (i32.const 10))
          (then
            (i32.store16 (local.get $to) (i32.add (local.get $integer) (i32.const 0x2e30)))
            (local.set $to (i32.add (local.get $to) (i32.const 2))))
          (else
            (local.set $zeroCount (i32.add
              (i32.lt_u (local.get $integer) (i32.const 100))
              (i32.lt_u (local.get $integer) (i32.const 1000))))
            (i32.store (local.get $to) (i32.shr_u
              (i32.load (i32.shl (local.get $integer) (i32.const 2)))
              (i32.shl (local.get $zeroCount) (i32.const 3))))
            (local.set $to (i32.sub (local.get $to) (local.get $zeroCount)))
            (i32.store8 offset=4 (local.get $to) (i32.const 46))
            (local.set $to (i32.add (local.get $to) (i32.const 5)))))

        ;; Four decimals at a time, up to the first one that is cut off.
        (local.set $end (i32.add (local.get $to) (i32.and (i32.shr_u (local.get $form) (i32.const 5)) (i32.const 31))))
        (loop $decimals
          (local.set $rest (i64.mul (i64.and (local.get $rest) (i64.const 0x3ffffffffff)) (i64.const 10000)))
          (i32.store (local.get $to)
            (i32.load (i32.shl (i32.wrap_i64 (i64.shr_u (local.get $rest) (i64.const 42))) (i32.const 2))))
          (local.set $to (i32.add (local.get $to) (i32.const 4)))
          (br_if $decimals (i32.le_u (local.get $to) (local.get $end))))

        ;; The rounding and correction of the last digit.
        (local.set $to (i32.sub (local.get $end) (i32.const 1)))
        (i32.store8 (local.get $to) (i32.add
          (i32.add (i32.load8_u (local.get $to)) (i32.ge_u (i32.load8_u (local.get $end)) (i32.const 53)))
          (i32.shr_s (local.get $form) (i32.const 10))))

        ;; The separator. The next word overwrites the excess.
        (v128.store (local.get $end) (v128.load offset=6 (local.get $packed)))
        (i64.store offset=16 (local.get $end) (i64.load offset=22 (local.get $packed)))
        (local.set $to (i32.add (local.get $end) (local.get $separatorBytes)))
        (br $words)))
    (select (local.get $to) (i32.const 0) (i32.eq (local.get $at) (local.get $formsAt)))))
