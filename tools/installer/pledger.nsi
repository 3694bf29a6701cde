; Installs pledger for one user, without an administrator. tools/installer/program.py defines VERSION, FILES and INSTALLER.
; Only the folder "program" is ever deleted with its contents. Workspaces are elsewhere.
; With /S nothing is shown. The exit code is 4 while pledger runs, and 5 if a file cannot be replaced.
Unicode true
Target amd64-unicode
ManifestDPIAware true
RequestExecutionLevel user
SetCompressor /SOLID lzma
AllowSkipFiles off
Name "pledger"
BrandingText "pledger ${VERSION}"
OutFile "${INSTALLER}"

!include LogicLib.nsh
!include MUI2.nsh

; The folder is fixed, so that no folder with somebody's own files can be chosen and later deleted.
!define FOLDER "$LOCALAPPDATA\Programs\pledger"
!define SHORTCUT "$SMPROGRAMS\pledger.lnk"
!define APPS_ENTRY "Software\Microsoft\Windows\CurrentVersion\Uninstall\pledger"

!define MUI_FINISHPAGE_TEXT "$(Installed)"
!define MUI_FINISHPAGE_RUN "${FOLDER}\pledger-office.exe"
!define MUI_FINISHPAGE_RUN_TEXT "$(OpenNow)"
!define MUI_UNCONFIRMPAGE_TEXT_TOP "$(DataStays)"
!insertmacro MUI_PAGE_INSTFILES
!insertmacro MUI_PAGE_FINISH
!insertmacro MUI_UNPAGE_CONFIRM
!insertmacro MUI_UNPAGE_INSTFILES
!insertmacro MUI_LANGUAGE English
!insertmacro MUI_LANGUAGE Russian

LangString Installed ${LANG_ENGLISH} "pledger is installed. You will find it in the Start menu. It opens in your browser."
LangString Installed ${LANG_RUSSIAN} "Программа pledger установлена. Вы найдёте её в меню «Пуск». Она открывается в браузере."
LangString OpenNow ${LANG_ENGLISH} "Open pledger now"
LangString OpenNow ${LANG_RUSSIAN} "Открыть pledger сейчас"
LangString DataStays ${LANG_ENGLISH} "Only the program is removed. Your key, the pupils' names and their records stay on this computer."
LangString DataStays ${LANG_RUSSIAN} "Будет удалена только программа. Ваш ключ, имена учеников и записи останутся на этом компьютере."
LangString Running ${LANG_ENGLISH} "pledger is running, even if its page is closed. Open it from the Start menu, and press “Settings”, then “Quit pledger”. Then try again.$\n$\nNothing has been changed."
LangString Running ${LANG_RUSSIAN} "Программа pledger работает, даже если её страница закрыта. Откройте её из меню «Пуск» и нажмите «Настройки», затем «Закончить работу». После этого повторите попытку.$\n$\nНичего не изменено."
LangString Stuck ${LANG_ENGLISH} "Some files in ${FOLDER} cannot be changed. Restart the computer, and try again. Your school's data is not affected."
LangString Stuck ${LANG_RUSSIAN} "Не удаётся изменить некоторые файлы в папке ${FOLDER}. Перезагрузите компьютер и повторите попытку. Данные школы не затронуты."

; Windows lets nobody write to a program while it runs.
!macro RefuseWhileRunning python
  ${DoWhile} ${FileExists} "${FOLDER}\program\${python}"
    ClearErrors
    FileOpen $0 "${FOLDER}\program\${python}" a
    ${IfNot} ${Errors}
      FileClose $0
      ${Break}
    ${EndIf}
    ${If} ${Cmd} `MessageBox MB_RETRYCANCEL|MB_ICONEXCLAMATION "$(Running)" /SD IDCANCEL IDCANCEL`
      SetErrorLevel 4
      Quit
    ${EndIf}
  ${Loop}
!macroend

!macro StopAfterErrors
  ${If} ${Errors}
    MessageBox MB_OK|MB_ICONSTOP "$(Stuck)" /SD IDOK
    SetErrorLevel 5
    Quit
  ${EndIf}
!macroend

!macro RemoveProgram
  !insertmacro RefuseWhileRunning pythonw.exe
  !insertmacro RefuseWhileRunning python.exe
  ClearErrors
  ; The launchers go first, so that nobody starts half a program.
  Delete "${FOLDER}\pledger.exe"
  Delete "${FOLDER}\pledger-office.exe"
  RMDir /r "${FOLDER}\program"
  !insertmacro StopAfterErrors
!macroend

Section
  !insertmacro RemoveProgram
  SetOutPath "${FOLDER}\program"
  File /r "${FILES}/program/*"
  SetOutPath "${FOLDER}"
  File "${FILES}/pledger.exe" "${FILES}/pledger-office.exe"
  WriteUninstaller "${FOLDER}\uninstall.exe"
  ; The office starts in this folder, so what a clerk saves without a full path is not among the program's files.
  SetOutPath "$PROFILE"
  CreateShortcut "${SHORTCUT}" "${FOLDER}\pledger-office.exe"
  WriteRegStr HKCU "${APPS_ENTRY}" DisplayName "pledger"
  WriteRegStr HKCU "${APPS_ENTRY}" DisplayVersion "${VERSION}"
  WriteRegStr HKCU "${APPS_ENTRY}" UninstallString '"${FOLDER}\uninstall.exe"'
  WriteRegDWORD HKCU "${APPS_ENTRY}" NoModify 1
  WriteRegDWORD HKCU "${APPS_ENTRY}" NoRepair 1
  !insertmacro StopAfterErrors
SectionEnd

Section "Uninstall"
  !insertmacro RemoveProgram
  Delete "${SHORTCUT}"
  DeleteRegKey HKCU "${APPS_ENTRY}"
  Delete "${FOLDER}\uninstall.exe"
  RMDir "${FOLDER}"
SectionEnd
