// Replaces the first line of _rt0_wasm_wasip1, the module's _start. Go keeps its stacks in linear memory and can
// resume a function after any call, so two registers are all that a pause has to save. The assembler rejects a
// MOVD to a global, hence the plain stores.
TEXT runtime·simPause(SB),NOSPLIT,$0-0
	I32Const $runtime·simSP(SB)
	Get SP
	I32Const $8
	I32Add
	I32Store $0

	I32Const $runtime·simG(SB)
	Get g
	I64Store $0

	I32Const $1
	Set PAUSE
	RETUNWIND

TEXT _rt0_wasm_wasip1(SB),NOSPLIT,$0
	I32Const $runtime·simSP(SB)
	I32Load $0
	If
		I32Const $runtime·simSP(SB)
		I32Load $0
		Set SP

		I32Const $runtime·simG(SB)
		I64Load $0
		Set g

		Call wasm_pc_f_loop(SB)
		Return
	End
